package vm

import "fmt"

// Parts returns the labels for the VM's metrics: disks maps QEMU's disk names to image paths, and NICs maps
// tap names to MAC addresses.
func (m *Machine) Parts() (disks, cards map[string]string) {
	s := m.Settings()
	disks, cards = map[string]string{}, map[string]string{}
	for i, d := range s.Disks {
		disks[fmt.Sprintf("disk%d", s.number(i))] = d.Path
	}
	for i, n := range s.Networks {
		cards[tapName(m.paths, s.cardNumber(i))] = n.MAC
	}
	return disks, cards
}
