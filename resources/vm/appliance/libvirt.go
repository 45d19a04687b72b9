package appliance

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// domain is libvirt's description of a VM ("Domain XML format" of its documentation).
type domain struct {
	Name        string `xml:"name"`
	UUID        string `xml:"uuid"`
	Title       string `xml:"title"`
	Description string `xml:"description"`
	System      struct {
		ID string `xml:"id,attr"`
	} `xml:"metadata>libosinfo>os"`
	Memory struct {
		Unit string `xml:"unit,attr"`
		Size string `xml:",chardata"`
	} `xml:"memory"`
	CPUs     string `xml:"vcpu"`
	Topology struct {
		Sockets int `xml:"sockets,attr"`
		Dies    int `xml:"dies,attr"`
	} `xml:"cpu>topology"`
	OS struct {
		Firmware string `xml:"firmware,attr"`
		Type     struct {
			Arch string `xml:"arch,attr"`
			Kind string `xml:",chardata"`
		} `xml:"type"`
		Loader struct {
			Type   string `xml:"type,attr"`
			Secure string `xml:"secure,attr"`
			Path   string `xml:",chardata"`
		} `xml:"loader"`
		Kernel   string `xml:"kernel"`
		Features []struct {
			Enabled string `xml:"enabled,attr"`
			Name    string `xml:"name,attr"`
		} `xml:"firmware>feature"`
	} `xml:"os"`
	Clock struct {
		Offset string `xml:"offset,attr"`
	} `xml:"clock"`
	Disks       []domainDisk `xml:"devices>disk"`
	Controllers []controller `xml:"devices>controller"`
	Cards       []struct {
		Type string `xml:"type,attr"`
		MAC  struct {
			Address string `xml:"address,attr"`
		} `xml:"mac"`
		Source struct {
			Network   string `xml:"network,attr"`
			Bridge    string `xml:"bridge,attr"`
			Device    string `xml:"dev,attr"`
			PortGroup string `xml:"portgroup,attr"`
		} `xml:"source"`
		Model struct {
			Type string `xml:"type,attr"`
		} `xml:"model"`
		Tags []struct {
			ID int `xml:"id,attr"`
		} `xml:"vlan>tag"`
	} `xml:"devices>interface"`
	TPM []struct {
		Model string `xml:"model,attr"`
	} `xml:"devices>tpm"`
	Host []struct {
		Type string `xml:"type,attr"`
	} `xml:"devices>hostdev"`
	Folders []struct {
		Target struct {
			Dir string `xml:"dir,attr"`
		} `xml:"target"`
	} `xml:"devices>filesystem"`
}

type controller struct {
	Type  string `xml:"type,attr"`
	Model string `xml:"model,attr"`
}

type domainDisk struct {
	Type   string `xml:"type,attr"`
	Device string `xml:"device,attr"`
	Source struct {
		File   string `xml:"file,attr"`
		Device string `xml:"dev,attr"`
		Volume string `xml:"volume,attr"`
		Name   string `xml:"name,attr"`
	} `xml:"source"`
	Target struct {
		Name string `xml:"dev,attr"`
		Bus  string `xml:"bus,attr"`
	} `xml:"target"`
	Boot struct {
		Order int `xml:"order,attr"`
	} `xml:"boot"`
}

// parseDomain parses a libvirt domain.
func parseDomain(text []byte) (Machine, error) {
	var d domain
	if err := unmarshal(text, &d); err != nil {
		return Machine{}, err
	}
	if arch := d.OS.Type.Arch; arch != "" && arch != "x86_64" && arch != "i686" {
		return Machine{}, fmt.Errorf("the VM has a CPU of the type %q, but VMs of this cluster have x86_64", arch)
	}
	if kind := strings.TrimSpace(d.OS.Type.Kind); kind != "" && kind != "hvm" {
		return Machine{}, fmt.Errorf("the VM is a container or paravirtualised (%q), and only complete virtual machines (hvm) can be imported",
			kind)
	}
	m := Machine{
		Source: "libvirt", Name: strings.TrimSpace(d.Name), UUID: strings.ToLower(strings.TrimSpace(d.UUID)),
		Description: strings.TrimSpace(cmp.Or(d.Description, d.Title)), System: systemOf(d.System.ID),
		MemoryMiB: bytesOf(d.Memory.Size, cmp.Or(d.Memory.Unit, "KiB")) >> 20,
		CPUs:      int(number(cmp.Or(strings.TrimSpace(d.CPUs), "1"))), Sockets: d.Topology.Sockets * max(1, d.Topology.Dies),
		LocalClock: d.Clock.Offset == "localtime",
	}
	loader := strings.ToLower(d.OS.Loader.Path)
	m.UEFI = d.OS.Firmware == "efi" || d.OS.Loader.Type == "pflash" || strings.Contains(loader, "ovmf")
	m.SecureBoot = m.UEFI && d.OS.Loader.Secure == "yes"
	for _, f := range d.OS.Features {
		if f.Name == "secure-boot" {
			m.SecureBoot = m.UEFI && f.Enabled == "yes"
		}
	}
	if d.OS.Kernel != "" {
		m.leave("the kernel %q, which the host started: the VM boots from its disk", d.OS.Kernel)
	}
	if len(d.TPM) > 0 {
		m.leaveTPM()
	}
	d.addDisks(&m)
	d.addCards(&m)
	for _, h := range d.Host {
		m.leave("a device of the host that was passed through (%s)", h.Type)
	}
	for _, f := range d.Folders {
		m.leave("the host directory that the guest sees as %q", f.Target.Dir)
	}
	return m, nil
}

// addDisks adds the hard disks: first those with a boot order, then the others as they are listed.
func (d *domain) addDisks(m *Machine) {
	slices.SortStableFunc(d.Disks, func(a, b domainDisk) int {
		order := func(d domainDisk) uint { return uint(d.Boot.Order - 1) } // disks without a boot order come last
		return cmp.Compare(order(a), order(b))
	})
	scsi := slices.ContainsFunc(d.Controllers, func(c controller) bool { return c.Type == "scsi" && strings.HasPrefix(c.Model, "virtio") })
	for _, one := range d.Disks {
		switch one.Device {
		case "", "disk":
		case "lun":
			m.leave("the disk %s, a device of the host that was passed through", one.Target.Name)
			continue
		default:
			continue // drives for CDs and floppy disks
		}
		disk := Disk{File: cmp.Or(one.Source.File, one.Source.Device, one.Source.Volume, one.Source.Name)}
		switch bus := one.Target.Bus; {
		case bus == "virtio":
			disk.Bus = "virtio"
		case bus == "scsi" && scsi:
			disk.Bus = "scsi"
		}
		if disk.File == "" {
			m.leave("the disk %s, which has no image", one.Target.Name)
			continue
		}
		m.Disks = append(m.Disks, disk)
	}
}

func (d *domain) addCards(m *Machine) {
	for _, c := range d.Cards {
		if c.Type == "hostdev" {
			m.leave("the NIC %s, a device of the host that was passed through", c.MAC.Address)
			continue
		}
		card := Card{
			Network: cmp.Or(c.Source.PortGroup, c.Source.Network, c.Source.Bridge, c.Source.Device, c.Type),
			MAC:     c.MAC.Address, VirtIO: isVirtIO(c.Model.Type),
		}
		switch len(c.Tags) {
		case 0:
		case 1:
			card.VLAN = c.Tags[0].ID
		default:
			m.leave("the VLANs of the NIC %s, which has several", c.MAC.Address)
		}
		m.Cards = append(m.Cards, card)
	}
}
