package foreign

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// addDomainDevices reads "Devices".
func addDomainDevices(m *draft, d *element) error {
	devices := d.child("devices").all()
	if len(devices) > maxItems {
		return fmt.Errorf("the description has more than %d devices", maxItems)
	}
	var disks []*element
	scsi := map[string]string{} // the models of the SCSI controllers, by index
	had := map[string]bool{}
	for _, e := range devices {
		kind := e.attr("type")
		switch e.name {
		case "emulator":
			continue
		case "disk":
			if isDomainDisk(m, e) {
				disks = append(disks, e)
				continue
			} else if e.attr("device") == "cdrom" { // the VM has its own CD drive
				e.child("driver").settle()
				e.child("target").settle()
				e.child("readonly")
				e.child("backingStore")
				continue
			}
		case "interface":
			if kind != "hostdev" {
				addDomainCard(m, e)
				continue
			}
			m.leaveFirst("the NIC %s, a device of the host that was passed through", e.child("mac").attr("address"))
		case "tpm":
			m.leaveTPM()
			if e.child("backend").attr("version") == "1.2" {
				m.leaveOldTPM()
			}
		case "hostdev":
			m.leaveFirst("a device of the host that was passed through (%s)", kind)
		case "filesystem":
			m.leave("the host directory that the guest sees as %q", e.child("target").attr("dir"))
		case "controller":
			if kind == "scsi" {
				scsi[cmp.Or(e.attr("index"), "0")] = e.attr("model")
			}
			if slices.Contains([]string{"scsi", "pci", "sata", "ide", "virtio-serial"}, kind) || e.attr("model") == "none" {
				continue
			}
			m.leaveDevice(kind + " controller")
		default:
			if isStandardDevice(e) && !had[e.name+kind] {
				had[e.name+kind] = true
				continue
			}
			m.leaveDevice(strings.TrimSpace(e.name + " " + cmp.Or(e.child("target").attr("name"), kind, e.attr("model"))))
		}
		e.settle()
	}
	addDomainBootOrder(m, d, devices)
	return addDomainDisks(m, disks, scsi)
}

// isStandardDevice reports whether every VM has such a device here, or whether the element only says that there is none.
func isStandardDevice(e *element) bool {
	kind := e.attr("type")
	switch e.name {
	case "serial", "console":
		return kind == "pty" && e.child("target").attr("type") != "virtio"
	case "input":
		return e.attr("bus") == "ps2"
	case "channel":
		return e.child("target").attr("name") == "org.qemu.guest_agent.0"
	case "graphics":
		return kind == "vnc" && e.attr("passwd") == ""
	case "video":
		return e.child("model").attr("type") == "vga"
	case "rng":
		return e.attr("model") == "virtio"
	case "audio", "memballoon":
		return kind == "none" || e.attr("model") == "none"
	}
	return false
}

// bootRank is a device's place in the boot order. Devices without one come last.
func bootRank(device *element) int64 {
	if order := number(device.child("boot").attr("order")); order > 0 {
		return order
	}
	return math.MaxInt64
}

// addDomainBootOrder reads the boot order, which is either a list of kinds in <os> or a number in each device.
func addDomainBootOrder(m *draft, d *element, devices []*element) {
	var kinds []string
	for _, boot := range d.child("os").all("boot") {
		kinds = append(kinds, boot.attr("dev"))
	}
	ordered := slices.DeleteFunc(slices.Clone(devices), func(e *element) bool { return bootRank(e) == math.MaxInt64 })
	slices.SortStableFunc(ordered, func(a, b *element) int { return cmp.Compare(bootRank(a), bootRank(b)) })
	for _, e := range ordered {
		kinds = append(kinds, cmp.Or(e.attr("device"), strings.Replace(e.name, "interface", "network", 1)))
	}
	m.setBootOrder(kinds...)
}

func domainDiskFile(disk *element) string {
	s := disk.child("source")
	return cmp.Or(s.attr("file"), s.attr("dev"), s.attr("volume"), s.attr("name"))
}

// isDomainDisk reports whether a <disk> is a hard disk with an image. It reports the others.
func isDomainDisk(m *draft, disk *element) bool {
	file, target := domainDiskFile(disk), disk.child("target").attr("dev")
	switch device := disk.attr("device"); {
	case device == "cdrom" && file != "":
		m.leaveMedium(file)
	case device == "cdrom":
	case device == "lun":
		m.leaveFirst("the disk %s, a device of the host that was passed through", target)
	case device != "" && device != "disk":
		m.leaveDevice(device)
	case file == "":
		m.leave("the disk %s, which has no image", target)
	default:
		return true
	}
	return false
}

// addDomainDisks adds the disks in libvirt's order: by boot order, then by the first appearance of their bus, then by target name.
func addDomainDisks(m *draft, disks []*element, scsi map[string]string) error {
	var buses []string
	for _, e := range disks {
		buses = append(buses, e.child("target").attr("bus"))
	}
	slices.SortStableFunc(disks, func(a, b *element) int {
		s, t := a.child("target"), b.child("target")
		return cmp.Or(cmp.Compare(bootRank(a), bootRank(b)), slices.Index(buses, s.attr("bus"))-slices.Index(buses, t.attr("bus")),
			len(s.attr("dev"))-len(t.attr("dev")), strings.Compare(s.attr("dev"), t.attr("dev")))
	})
	m.BootDiskAssumed = len(disks) > 1 && bootRank(disks[0]) == math.MaxInt64
	for _, e := range disks {
		d := Disk{File: domainDiskFile(e), Raw: e.child("driver").attr("type") == "raw"}
		if e.child("source", "slices") != nil {
			return fmt.Errorf("the disk %q is a slice of its file: copy the slice to a file of its own, and name that in the XML", d.File)
		}
		d.Encrypted = cmp.Or(e.child("encryption"), e.child("source", "encryption")).settle()
		e.child("backingStore").settle() // the image names its base too, and is refused for that
		target := e.child("target")
		model := scsi[cmp.Or(e.child("address").attr("controller"), "0")]
		switch bus := target.attr("bus"); {
		case bus == "virtio", bus == "" && strings.HasPrefix(target.attr("dev"), "vd"):
			d.Bus = "virtio"
		case bus == "scsi" && isVirtIO(model):
			d.Bus = "scsi"
		case bus == "scsi":
			d.Controller = cmp.Or(model, bus)
		default:
			d.Controller = bus
		}
		if e.child("shareable") != nil {
			m.leaveSharing(d.File)
		}
		if cmp.Or(e.child("readonly"), e.child("transient")).settle() {
			m.leaveWriteProtection(d.File)
		}
		if size := e.child("blockio").attr("logical_block_size"); size != "" && size != "512" {
			m.leaveFirst("the sectors of %.10s bytes of the disk %q: they have 512 now, so the guest may not find its partitions", size, d.File)
		}
		if cmp.Or(e.value("serial"), e.value("wwn")) != "" {
			m.leaveDiskSerial(d.File)
		}
		m.Disks = append(m.Disks, d)
	}
	return nil
}

// addDomainCard reads "Network interfaces".
func addDomainCard(m *draft, e *element) {
	s := e.child("source")
	card := Card{
		Network: cmp.Or(s.attr("portgroup"), s.attr("network"), s.attr("bridge"), s.attr("dev"), e.attr("type")),
		MAC:     e.child("mac").attr("address"),
	}
	vlan := e.child("vlan")
	if tags := vlan.all("tag"); len(tags) == 1 && vlan.attr("trunk") != "yes" && number(tags[0].attr("id")) >= 0 {
		card.VLAN = int(number(tags[0].attr("id")))
	} else if vlan.settle() {
		m.leaveTrunk(len(m.Cards) + 1)
	}
	m.addCard(card, e.child("model").attr("type"), e.child("link").attr("state") != "down")
}
