package foreign

import (
	"cmp"
	"errors"
	"strings"
)

// xenSetting is the element in which XenCenter and XCP-ng Center export a field of the VM (Export.cs of xenadmin).
const xenSetting = "VirtualSystemOtherConfigurationData"

// isXen recognises the hardware section that XenCenter writes. family is its VirtualSystemType.
func isXen(hardware *element, family string) bool {
	return hardware.child(xenSetting) != nil || strings.HasPrefix(family, "hvm-3.0-") || strings.HasPrefix(family, "xen-3.0-")
}

// addXen reads XenCenter's own settings.
func addXen(m *draft, hardware *element, family string) error {
	m.Source = "XenServer"
	v := keyValues{}
	for _, e := range hardware.all(xenSetting) {
		v.set(m, e.attr("Name"), e.value("Value"))
		e.child("Description")
	}
	isHVM := v.get("hvm_boot_policy") != "" || strings.HasPrefix(family, "hvm-")
	startedByHost := v.get("pv_bootloader")+v.get("pv_kernel") != ""
	if !isHVM && (startedByHost || strings.HasPrefix(family, "xen-3.0-")) {
		return errors.New("the VM is paravirtualised (Xen PV), so its host started its kernel and its disk may have no boot loader: " +
			"install a standard kernel and GRUB in the guest, convert it to HVM, and export it again")
	}
	boot := optionsOf(m, v.get("hvm_boot_params"), ";", "order") // older versions write only the order
	m.setBootLetters(boot.get("order"))
	m.setFirmware(boot.get("firmware"))
	if v.get("nvram") != "" && m.UEFI {
		m.leaveVariables()
	}
	if v.get("vgpu") != "" {
		m.leaveFirst("a device of the host that was passed through (GPU)")
	}
	v.get("recommendations") // the limits of the VM's template
	err := addXenPlatform(m, optionsOf(m, v.get("platform"), ";", ""))
	m.leave("the paravirtual devices of Xen: Linux finds its disks as /dev/sda instead of /dev/xvda, and the guest finds new NICs. " +
		"Remove the VM tools from Windows before the export")
	boot.leaveOptions(m, "HVM_boot_params/")
	v.leaveOptions(m, "")
	return err
}

func addXenPlatform(m *draft, platform keyValues) error {
	secureBoot := platform.get("secureboot")
	m.SecureBoot = isTrue(secureBoot)
	if secureBoot == "auto" && m.UEFI {
		m.leaveAbout(AboutSecureBoot, "whether Secure Boot was on, which depended on the pool: it is off, unless you add --secure-boot")
	}
	if isTrue(platform.get("vtpm")) {
		m.leaveTPM()
	}
	if isTrue(cmp.Or(platform.get("nested-virt"), platform.get("exp-nested-hvm"))) {
		m.leaveNesting()
	}
	cores, err := countOf("cores-per-socket", platform.get("cores-per-socket"), 0)
	m.setCPUs(m.CPUs, cores)
	platform.leaveOptions(m, "platform/")
	return err
}

// xenPosition returns the position of a disk, which XenCenter writes as device=0, or -1.
func xenPosition(item *element) int64 {
	_, position, _ := strings.Cut(item.value("Connection"), "device=")
	position, _, _ = strings.Cut(position, ",")
	return number(position)
}
