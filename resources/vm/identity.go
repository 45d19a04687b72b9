package vm

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"uuid"

	"go.yaml.in/yaml/v4"
)

// A Place is a VM's settings with its directory.
type Place struct {
	Settings
	Folder string
}

// PathOf returns the absolute path of one of the VM's disks.
func (p Place) PathOf(d Disk) string { return resolve(p.Folder, d.Path) }

// Shares describes a value that must be unique but that two VMs share: the UUID, a MAC address or a disk. It
// returns "" if there is none.
func (p Place) Shares(other Place) string {
	if strings.EqualFold(p.UUID, other.UUID) {
		return "the UUID " + p.UUID
	}
	cards := other.cards()
	for _, mac := range slices.Sorted(maps.Keys(p.cards())) {
		if cards[mac] {
			return "the MAC address " + mac
		}
	}
	return p.SharedDisk(other)
}

// SharedDisk describes a disk that both VMs use, or returns "".
func (p Place) SharedDisk(other Place) string {
	for _, d := range p.Disks {
		if slices.ContainsFunc(other.Disks, func(o Disk) bool { return resolve(p.Folder, d.Path) == resolve(other.Folder, o.Path) }) {
			return "the disk " + resolve(p.Folder, d.Path)
		}
	}
	return ""
}

// NICs returns the MAC addresses of a VM's NICs, in canonical notation.
func (s Settings) cards() map[string]bool {
	out := map[string]bool{}
	for _, n := range s.Networks {
		if mac, err := net.ParseMAC(n.MAC); err == nil {
			out[mac.String()] = true
		}
	}
	return out
}

// RenewIdentity gives the copied VM in folder its own name, a new UUID and new MAC addresses. Its disks must
// already be separate from the original's.
func RenewIdentity(folder string) error {
	s, err := Load(folder)
	if err != nil {
		return err
	}
	return edit(folder, func(fields *yaml.Node) { renew(fields, s.Name) })
}

// renew gives settings a name, a new UUID, a new generation ID and new addresses.
func renew(fields *yaml.Node, name string) {
	renewGeneration(fields)
	for i := 0; i+1 < len(fields.Content); i += 2 {
		value := fields.Content[i+1]
		switch fields.Content[i].Value {
		case "name":
			value.SetString(name)
		case "uuid":
			value.SetString(uuid.New().String())
		case "networks":
			renewCards(value)
		}
	}
}

func renewCards(networks *yaml.Node) {
	for _, card := range networks.Content {
		for i := 0; i+1 < len(card.Content); i += 2 {
			if card.Content[i].Value == "mac" {
				card.Content[i+1].SetString(newMAC())
			}
		}
	}
}

// errOther means that a VM's process uses disks of another directory.
func errOther(m *Machine, folder string) error {
	return fmt.Errorf("vm: process %d runs a VM named %s with the disks in %s instead of those in %s: stop it there, or kill the process, "+
		"then start the VM again", m.PID(), m.Name(), m.Folder(), folder)
}
