package foreign

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const vmwareTopologyCookie = "cpuid.corespersocket.cookie"

// vmwareBookkeeping matches the keys that describe the files, the former host, or the addresses that VMware gave to the devices.
var vmwareBookkeeping = regexp.MustCompile(`^(\.encoding|config\.version|virtualhw\.productcompatibility|extendedconfigfile|` +
	`vmxstats\.filename|uuid\.(location|action)|vc\.uuid|vm\.createdate|` +
	`migrate\.hostlog|sched\.swap\.derivedname|numa\.autosize\..*|guestos\.detailed\.data|` +
	`guestinfo\.detailed\.data|monitor\.phys_bits_used|vmotion\..*|toolsinstallmanager\..*|softpoweroff|pcibridge[0-9]+\..*|` +
	`.*\.(pcislotnumber|generatedaddressoffset|saswwid))$`)

// leaveUnread reports the settings of VMware that nobody has read, except those that are switched off.
func (v keyValues) leaveUnread(m *draft) {
	for _, key := range slices.Sorted(maps.Keys(v)) {
		if s := v[key]; !s.read && s.value != "" && !strings.EqualFold(s.value, "false") && !vmwareBookkeeping.MatchString(key) {
			m.leaveSettings(s.key)
		}
	}
}

// addPlatform takes over what VMX files and OVF descriptors have in common. version is that of the virtual hardware.
func (v keyValues) addPlatform(m *draft, version int64) {
	m.setFirmware(v.get("firmware"))
	secureBoot := []string{v.get("uefi.secureboot.enabled"), v.get("bootoptions.efisecurebootenabled")}
	m.SecureBoot = m.SecureBoot || slices.ContainsFunc(secureBoot, isTrue)
	if v.get("nvram") != "" && m.UEFI {
		m.leaveVariables()
	}
	// Workstation adds a TPM by itself for the second key, which is how users of its Player get one for Windows 11.
	if automatic := v.get("managedvm.autoaddvtpm"); isTrue(v.get("vtpm.present")) || automatic != "" && !isFalse(automatic) {
		m.leaveTPM()
	}
	switch offset := v.get("rtc.difffromutc"); offset {
	case "":
	case "0":
		m.LocalClock, m.ClockAssumed = false, false
	default:
		m.leave("the offset of its clock from UTC (%.20s seconds): choose the clock with --clock", offset)
	}
	if slices.ContainsFunc([]string{v.get("vhv.enable"), v.get("nestedhvenabled"), v.get("flags.vbsenabled"), v.get("vbs.enable")}, isTrue) {
		m.leaveNesting()
	}
	m.leaveThreads(max(number(v.get("simultaneousthreads")), number(v.get("cpuid.numsmt"))))
	// VMware copies these bytes to the SMBIOS table. Windows reads the first three fields as little-endian, and other guests do so from
	// SMBIOS 2.6 on. The table has 2.7 with UEFI, and with a BIOS from hardware version 12 on (measured by xCAT: esx_guest_uuid in
	// VMCommon.pm). Version 13 is often named instead, because ESXi's releases went from 11 to 13.
	if id := cmp.Or(v.get("uuid.bios"), v.get("uuid")); id != "" {
		chosen := v.get("acpi.smbiosversion2.7")
		modernTable := isTrue(chosen) || !isFalse(chosen) && (m.UEFI || version >= 12)
		m.setUUID(id, modernTable || m.System == Windows)
		if m.UUID != "" {
			m.leave("the BIOS serial number, which VMware makes of %q, and to which a licence may be bound", id)
		}
	}
}

// addAutomaticTopology sets the sockets of a VM whose cores per socket are "Assigned at power on", the default from hardware version 20
// on. ESXi notes its last choice in the cookie, and uses one socket if the VM fits into one ("VMware vSphere 8.0 Virtual Topology").
func (v keyValues) addAutomaticTopology(m *draft) {
	cores := int(number(v.get(vmwareTopologyCookie)))
	if cores <= 0 || m.CPUs%cores != 0 {
		cores = m.CPUs
	}
	m.setCPUs(m.CPUs, cores)
}
