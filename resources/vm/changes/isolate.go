package changes

import (
	"slices"

	"quorate/resources/vm"
)

// Disconnect returns settings whose NICs are all disconnected.
func Disconnect(s vm.Settings) vm.Settings {
	s.Networks = slices.Clone(s.Networks)
	for i := range s.Networks {
		s.Networks[i].Disconnected = true
	}
	return s
}

// Isolate returns settings whose NICs are all connected to one network, or that have no NICs if the network is empty. It keeps a
// copy of a VM away from the original, whose static addresses it has.
func Isolate(s vm.Settings, network string) (next vm.Settings, err error) {
	next = s
	for _, card := range s.Networks {
		var c Change = RemoveCard{Card: card.MAC}
		if network != "" {
			c = SetCard{Card: card.MAC, Network: &network, VLAN: new(0)} // a NIC's own VLAN would replace that of the network
		}
		if next, err = With(next, c, nil); err != nil {
			return s, err
		}
	}
	return next, nil
}
