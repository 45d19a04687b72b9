package disk

import (
	"context"
	"errors"
	"time"
)

// Multipath is a LUN that is reached over several paths, one at a time. Each change of the path is
// a new session (Sessioned). The target may keep the session that was left, with its registration,
// and execute writes that reach it late: see Guard.Settle.
type Multipath interface {
	// Paths describes every known path. It returns nothing after Close.
	Paths() []Path
	// Reachable reports whether any path currently responds, so that a command that failed with ErrPathLost
	// is worth retrying.
	Reachable() bool
}

// PathState is the state of a path.
type PathState string

// The states of a path.
const (
	PathActive     PathState = "active"     // the path carries commands
	PathReady      PathState = "ready"      // the path responds, and can take over
	PathConnecting PathState = "connecting" // the path has not been probed yet
	PathLost       PathState = "lost"       // the path worked earlier, but is down now
	PathUnreached  PathState = "unreached"  // the path has never worked for this node
)

// Path is one route to a LUN.
type Path struct {
	// LUN is the unit's identity (Info.ID), and Portal is host:port.
	LUN, Portal string
	State       PathState
	// Access is the asymmetric access state (ALUA) in words; empty if the target has none.
	Access string
	// Latency is the shortest recent round trip, or zero if the path does not respond.
	Latency time.Duration
	// Reason explains why the path cannot be used.
	Reason string
}

// HasPaths reports whether a device is a Multipath.
func HasPaths(dev Device) bool {
	_, is := dev.(Multipath)
	return is
}

// PathsOf returns the paths of a Multipath, and nothing for other devices.
func PathsOf(dev Device) []Path {
	if m, is := dev.(Multipath); is {
		return m.Paths()
	}
	return nil
}

// RemoveOtherPaths removes the registrations that a key of this node has on other paths, for a node
// that will not write with that key again. The caller then resets the unit and unregisters.
func RemoveOtherPaths(ctx context.Context, lun LUN, key Key) error {
	if !HasPaths(lun) {
		return nil
	}
	return removeRegistrations(ctx, lun, key, 1)
}

// RemoveKernelPaths is like RemoveOtherPaths, for a kernel device. Such a device does not expose its paths,
// but each path that it has used keeps a registration, under which a write that the kernel still holds could
// take effect.
func RemoveKernelPaths(ctx context.Context, lun LUN, key Key) error {
	return removeRegistrations(ctx, lun, key, 2)
}

// removeRegistrations preempts a key of this node, if the LUN lists the key at least atLeast times.
func removeRegistrations(ctx context.Context, lun LUN, key Key, atLeast int) error {
	ctx = OnSession(ctx, sessionOf(lun))
	r, err := readReservations(ctx, lun)
	if err != nil || count(r.Keys, key) < atLeast {
		return err
	}
	if r.Type == 0 {
		r.Type = WriteExclusiveRegistrantsOnly
	}
	if err := reserve(ctx, lun, ReserveOut{Action: RegisterIgnore, ServiceKey: key}); err != nil {
		return err
	}
	err = reserve(ctx, lun, ReserveOut{Action: Preempt, Key: key, ServiceKey: key, Type: r.Type})
	if errors.Is(err, ErrConflict) {
		return nil // another node has just removed them all
	}
	return err
}
