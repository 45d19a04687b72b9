package vm

import "quorate/host/network/netbridge"

// Bridge is a bridge of this node to which taps can be connected.
type Bridge struct {
	Name string
	// Up: it forwards packets. This does not tell whether a cable is connected.
	Up bool
}

// Bridges returns the bridges of this node, by their names.
func Bridges() (out []Bridge, err error) {
	all, err := netbridge.List()
	for _, b := range all {
		out = append(out, Bridge{Name: b.Name, Up: b.Up})
	}
	return out, err
}
