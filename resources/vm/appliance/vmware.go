package appliance

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// vmwareKeys are the settings of a VMware VM by their keys in lower case: the lines of a VMX file, or the Config and ExtraConfig
// elements of an OVF descriptor. Reading a setting marks it.
type vmwareKeys map[string]*vmwareSetting

type vmwareSetting struct {
	key, value string // the key as it was written
	read       bool
}

// vmwareBookkeeping matches the keys that describe the files, the former host, or the addresses that VMware gave to the devices.
var vmwareBookkeeping = regexp.MustCompile(`^(\.encoding|config\.version|virtualhw\.productcompatibility|extendedconfigfile|` +
	`vmxstats\.filename|uuid\.(location|action)|vc\.uuid|vm\.createdate|` +
	`migrate\.hostlog|sched\.swap\.derivedname|numa\.autosize\..*|guestos\.detailed\.data|` +
	`guestinfo\.detailed\.data|monitor\.phys_bits_used|vmotion\..*|toolsinstallmanager\..*|softpoweroff|pcibridge[0-9]+\..*|` +
	`.*\.(pcislotnumber|generatedaddressoffset|saswwid))$`)

func (v vmwareKeys) set(m *draft, key, value string) {
	if old := v[strings.ToLower(key)]; old != nil && old.value != value {
		m.leave("the first of the two values of %s", key)
	}
	v[strings.ToLower(key)] = &vmwareSetting{key: key, value: value}
}

func (v vmwareKeys) get(key string) string {
	s := v[key]
	if s == nil {
		return ""
	}
	s.read = true
	return strings.TrimSpace(s.value)
}

// leaveUnread reports the settings that nobody has read, except those that are switched off.
func (v vmwareKeys) leaveUnread(m *draft) {
	for _, key := range slices.Sorted(maps.Keys(v)) {
		if s := v[key]; !s.read && s.value != "" && !strings.EqualFold(s.value, "false") && !vmwareBookkeeping.MatchString(key) {
			m.leaveSettings(s.key)
		}
	}
}

// addPlatform takes over what VMX files and OVF descriptors have in common. version is that of the virtual hardware.
func (v vmwareKeys) addPlatform(m *draft, version int64) {
	switch firmware := strings.ToLower(v.get("firmware")); firmware {
	case "":
	case "bios", "efi", "uefi":
		m.UEFI, m.FirmwareAssumed = firmware != "bios", false
	default:
		m.FirmwareAssumed = true
		m.leave("the firmware %q, which is not known: set it with --firmware", firmware)
	}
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
		m.leave("nested virtualization, which Hyper-V and virtualization-based security need in the guest: it depends on --cpu-model")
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
			m.leave("the BIOS serial number, which VMware makes of %q: the guest keeps only its UUID %s", id, m.UUID)
		}
	}
}
