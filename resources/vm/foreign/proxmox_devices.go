package foreign

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	proxmoxDevice = regexp.MustCompile(`^([a-z]+)([0-9]+)$`)
	// proxmoxModel matches the short form of a NIC's model and address, such as virtio=BC:24:11:00:00:01.
	proxmoxModel = regexp.MustCompile(`^(virtio|vmxnet3|rtl8139|pcnet|e1000.*|i825.*|ne2k_.*)$`)
	// proxmoxBuses are in the order in which Proxmox VE lists disks.
	proxmoxBuses = []string{"ide", "scsi", "virtio", "sata"}
)

// splitDevice splits a key such as scsi10.
func splitDevice(key string) (kind string, index int64) {
	if part := proxmoxDevice.FindStringSubmatch(key); part != nil {
		return part[1], number(part[2])
	}
	return "", 0
}

func addProxmoxDevices(m *draft, v keyValues) error {
	keys := slices.SortedFunc(maps.Keys(v), func(a, b string) int {
		kindA, indexA := splitDevice(a)
		kindB, indexB := splitDevice(b)
		return cmp.Or(slices.Index(proxmoxBuses, kindA)-slices.Index(proxmoxBuses, kindB), cmp.Compare(indexA, indexB), strings.Compare(a, b))
	})
	scsi := cmp.Or(v.get("scsihw"), "lsi")
	disks := map[string]Disk{}
	kinds := map[string]string{} // for the boot order
	for _, key := range keys {
		switch kind, _ := splitDevice(key); kind {
		case "ide", "scsi", "virtio", "sata":
			options := optionsOf(m, v.get(key), ",", "file")
			kinds[key] = cmp.Or(options.get("media"), "disk")
			if d, isDisk := proxmoxDisk(m, key, options, scsi); isDisk {
				disks[key] = d
			}
		case "net":
			kinds[key] = "network"
			if err := addProxmoxCard(m, key, optionsOf(m, v.get(key), ",", "model")); err != nil {
				return err
			}
		case "unused":
			m.leave("the disk %q, which was detached", v.get(key))
		case "hostpci", "usb", "parallel", "serial":
			if value := v.get(key); value == "socket" || strings.Contains(value, "spice") {
				m.leaveDevice(key)
			} else {
				m.leaveFirst("the device of the host that was passed through as %s", key)
			}
		}
	}
	order := addProxmoxBootOrder(m, v, kinds)
	m.BootDiskAssumed = len(disks) > 1 && !slices.ContainsFunc(order, func(key string) bool { return disks[key].File != "" })
	for _, key := range slices.Concat(order, keys) {
		if d, exists := disks[key]; exists {
			m.Disks = append(m.Disks, d)
			delete(disks, key)
		}
	}
	return nil
}

// addProxmoxBootOrder returns the keys of the boot devices. The older form has letters for their kinds, and names one disk.
func addProxmoxBootOrder(m *draft, v keyValues, kinds map[string]string) []string {
	boot := optionsOf(m, v.get("boot"), ",", "legacy")
	order := strings.Split(cmp.Or(boot.get("order"), v.get("bootdisk")), ";")
	if boot.get("order") == "" {
		m.setBootLetters(boot.get("legacy"))
		return order
	}
	if at := slices.IndexFunc(order, func(key string) bool { return kinds[key] != "" }); at >= 0 {
		m.setBootOrder(kinds[order[at]])
	}
	return order
}

// proxmoxDisk returns the disk in a drive, and reports any other content. scsi is the model of the SCSI controller.
func proxmoxDisk(m *draft, key string, options keyValues, scsi string) (_ Disk, isDisk bool) {
	file := cmp.Or(options.get("file"), options.get("volume"))
	extension := path.Ext(Base(file[strings.Index(file, ":")+1:]))
	switch {
	case file == "", file == "none", file == "cdrom":
	case strings.HasSuffix(strings.TrimSuffix(file, extension), "cloudinit"):
		m.leaveFirst("its cloud-init drive: without it the guest may change its network settings and SSH host keys. " +
			"Disable cloud-init in the guest first")
	case options.get("media") == "cdrom":
		m.leaveMedium(file)
	case strings.HasPrefix(file, "/dev/"):
		m.leaveHostDisk(file)
	default:
		isDisk = true
	}
	if !isDisk {
		return Disk{}, false
	}
	size := options.get("size")
	digits := strings.TrimRight(size, "KMGT")
	format := cmp.Or(options.get("format"), strings.TrimPrefix(extension, "."), "raw")
	d := Disk{File: file, Size: max(0, bytesOf(digits, size[len(digits):])), Raw: format == "raw"}
	switch bus, _ := splitDevice(key); {
	case bus == "virtio", bus == "scsi" && isVirtIO(scsi):
		d.Bus = bus
	case bus == "scsi":
		d.Controller = scsi
	default:
		d.Controller = bus
	}
	if isTrue(options.get("ro")) || isTrue(options.get("snapshot")) {
		m.leaveWriteProtection(file)
	}
	if options.get("serial")+options.get("wwn") != "" {
		m.leaveDiskSerial(file)
	}
	if isFalse(options.get("backup")) {
		m.leave("that backups left out the disk %q", file)
	}
	options.leaveOptions(m, key+"/")
	return d, true
}

func addProxmoxCard(m *draft, key string, options keyValues) error {
	card := Card{Network: cmp.Or(options.get("bridge"), "nat"), MAC: options.get("macaddr")}
	model := options.get("model")
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if proxmoxModel.MatchString(name) {
			model = name
			card.MAC = options.get(name)
		}
	}
	tag := number(cmp.Or(options.get("tag"), "0"))
	if tag < 0 || tag > maxVLAN {
		return fmt.Errorf("%s has the tag %.20q, but a VLAN is from 1 to %d: correct the description", key, options.get("tag"), maxVLAN)
	}
	card.VLAN = int(tag)
	m.addCard(card, model, !isTrue(options.get("link_down")))
	if options.get("trunks") != "" {
		m.leaveTrunk(len(m.Cards))
	}
	options.leaveOptions(m, key+"/")
	return nil
}
