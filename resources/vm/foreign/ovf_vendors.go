package foreign

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// virtualBoxBookkeeping matches the history of a VirtualBox VM, the features that every VM has here, and what the standard's part of the
// descriptor says too.
var virtualBoxBookkeeping = regexp.MustCompile(`^(@(required|version|name|snapshotFolder|lastStateChange)|Info|` +
	`(Hardware|Platform)/(CPU/(PAE|LongMode|X2APIC)|BIOS/IOAPIC|Firmware/IOAPIC)(/@enabled)?|Hardware/(@version|GuestProperties.*|` +
	`Network/Adapter/(@slot|DisabledModes.*))|(Hardware/)?StorageControllers.*|MediaRegistry.*)$`)

// virtualBoxAdapters returns the NICs that are enabled in VirtualBox's own section.
func virtualBoxAdapters(machine *element) []*element {
	return slices.DeleteFunc(machine.child("Hardware", "Network").all("Adapter"), func(a *element) bool {
		return !isTrue(a.attr("enabled")) && a.settle()
	})
}

// virtualBoxNetwork returns how an adapter was attached, and the name of that network on the host.
func virtualBoxNetwork(adapter *element) (kind, name string) {
	for _, e := range adapter.all("NAT", "BridgedInterface", "InternalNetwork", "HostOnlyInterface", "NATNetwork", "GenericInterface") {
		kind, name = e.name, e.attr("name")
	}
	return kind, name
}

// addVirtualBox reads <vbox:Machine>, which takes precedence over the standard's part when VirtualBox imports an appliance. Version 7.1
// has moved some elements from <Hardware> to <Platform>, and those of <BIOS> to <Firmware>.
func addVirtualBox(m *draft, machine *element) (err error) {
	hardware, platform := machine.child("Hardware"), machine.child("Platform")
	either := func(name string) *element { return cmp.Or(hardware.child(name), platform.child(name)) }
	m.Source = "VirtualBox"
	m.FirmwareAssumed = false
	m.ClockAssumed = false
	m.Description, m.SavedState = cmp.Or(m.Description, machine.value("Description")), machine.attr("stateFile")
	if arch := platform.attr("architecture"); arch != "" && !strings.EqualFold(arch, "x86") {
		return errArchitecture(arch)
	}
	if m.CPUs, err = countOf("the number of vCPUs", either("CPU").attr("count"), m.CPUs); err != nil {
		return err
	}
	memory, err := mibOf(hardware.child("Memory").attr("RAMSize"), "MiB")
	m.MemoryMiB = cmp.Or(memory, m.MemoryMiB)
	firmware, bios := hardware.child("Firmware"), hardware.child("BIOS")
	kind := strings.ToUpper(firmware.attr("type"))
	m.UEFI = m.UEFI || strings.HasPrefix(kind, "EFI")
	if kind == "EFI32" {
		m.leaveFirst("its 32-bit UEFI: the VM gets the 64-bit one, which starts no 32-bit loader")
	}
	if m.UEFI && !m.SecureBoot {
		m.leaveAbout(AboutSecureBoot,
			"whether Secure Boot was on, which VirtualBox keeps among the variables of the firmware: it is off, unless you add --secure-boot")
	}
	m.LocalClock = !strings.EqualFold(either("RTC").attr("localOrUTC"), "UTC") // the default is not written
	tpm := hardware.child("TrustedPlatformModule")
	if t := strings.ToLower(tpm.attr("type")); tpm.settle() && t != "" && t != "none" {
		m.leaveTPM()
	}
	// Windows reads the UUID as little-endian. Other guests do not, because VirtualBox has an SMBIOS before 2.6.
	// It stores the UUID in network order unless this setting is on (UuidLe in DevPcBios.cpp).
	little := isTrue(cmp.Or(bios.child("SmbiosUuidLittleEndian"), firmware.child("SmbiosUuidLittleEndian")).attr("enabled"))
	m.setUUID(cmp.Or(hardware.attr("uuid"), machine.attr("uuid")), little != (m.System == Windows))
	order := hardware.child("Boot").all("Order")
	slices.SortStableFunc(order, func(a, b *element) int { return cmp.Compare(number(a.attr("position")), number(b.attr("position"))) })
	var kinds []string
	for _, o := range order {
		o.attr("position")
		kinds = append(kinds, o.attr("device"))
	}
	m.setBootOrder(kinds...)
	for _, path := range machine.unread("", virtualBoxBookkeeping) {
		m.leaveSettings(strings.TrimPrefix(path, "Hardware/"))
	}
	machine.settle()
	return err
}

// oVirtCardModels are the models of NICs by their numbers in oVirt (VmInterfaceType).
var oVirtCardModels = map[string]string{"0": "rtl8139", "1": "rtl8139", "2": "e1000", "3": "virtio", "5": "passthrough"}

// addOVirt reads the elements that oVirt adds to a VirtualSystem (OvfWriter.java of ovirt-engine; for the numbers of BiosType,
// get_ovirt_biostype in create_ovf.ml of virt-v2v).
func addOVirt(m *draft, system *element) {
	m.Source = "oVirt"
	switch kind := system.value("BiosType"); kind {
	case "":
	case "0", "1", "2", "3": // i440FX with a BIOS, then Q35 with a BIOS, with UEFI and with Secure Boot
		m.UEFI = kind >= "2"
		m.SecureBoot = kind == "3"
		m.FirmwareAssumed = false
	default:
		m.leave("the firmware with the number %.10q, which is not known: set it with --firmware", kind)
	}
	// In an export domain the VM's ID is "out", and its UUID is that of the section.
	for _, id := range []string{system.child("OperatingSystemSection").attr("id"), system.attr("id")} {
		if len(id) == 36 && strings.Count(id, "-") == 4 {
			m.setUUID(id, false)
		}
	}
}

// isOVirtImage reports whether a Disk is in a storage domain of oVirt, which refers to it as GROUP/IMAGE.
func isOVirtImage(disk *element) bool {
	return strings.HasSuffix(disk.attr("fileRef"), "/"+disk.attr("diskId"))
}

// withoutOVirtSnapshots returns the items of the latest images. In a storage domain each snapshot of a disk has an item too, and is the
// parent of the next image.
func (h *ovfHardware) withoutOVirtSnapshots(items []*element) []*element {
	parents := map[string]bool{}
	for _, item := range items {
		if disk, _ := h.backing(item); isOVirtImage(disk) {
			parents[Base(cmp.Or(disk.attr("parentRef"), item.value("Parent")))] = true
		}
	}
	return slices.DeleteFunc(items, func(item *element) bool {
		if disk, _ := h.backing(item); !isOVirtImage(disk) || !parents[disk.attr("diskId")] {
			return false
		}
		h.m.leave("its snapshots: the VM has its latest state")
		h.settleBacking(item)
		return item.settle()
	})
}
