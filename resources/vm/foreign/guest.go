package foreign

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// systemOf recognises a guest system by the names that a program has for it. The first name that means Windows or Linux decides.
func systemOf(names ...string) (system string) {
	for _, name := range names {
		name = strings.ToLower(strings.TrimSpace(name))
		has := func(parts ...string) bool {
			return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
		}
		switch {
		case name == "":
		case has("solaris", "bsd", "darwin", "msdos", "ms-dos"):
			system = Other
		// VMware calls Server 2008 longhorn, and early XP whistler.
		case strings.HasPrefix(name, "win"), name == "nt4", has("windows", "microsoft", "/win/", "longhorn", "whistler"):
			return Windows
		case has("linux", "ubuntu", "debian", "centos", "rhel", "redhat", "red hat", "fedora", "suse", "sles", "rocky", "alma", "oracle",
			"amazon", "photon", "coreos", "rhcos", "arch", "gentoo", "mandr", "astra", "asianux", "alpine", "flatcar", "nixos", "kali", "euler",
			"pardus", "fusionos", "manjaro", "mageia"):
			return Linux
		default:
			system = Other
		}
	}
	return system
}

// systemOfCIM names the system with a number of CIM_OperatingSystem.OsType, or returns "" (ovf/cim.go of govmomi). The numbers 116 to 120
// are from VirtualBox (CIMOSType_T in ovfreader.h). The next two are assumed to be later versions of Windows.
func systemOfCIM(id int64) string {
	switch {
	case id >= 15 && id <= 19, id == 58, id == 63, id == 67, id >= 69 && id <= 77, id == 103, id == 105, id >= 111 && id <= 122:
		return Windows
	case id == 36, id == 79, id == 80, id >= 82 && id <= 101, id >= 106 && id <= 109:
		return Linux
	case id > 1:
		return Other
	}
	return ""
}

// setUUID takes over a UUID in any notation. With swap, its first three fields change their byte order: programs and guests disagree
// about that order in the SMBIOS table, which only version 2.6 has settled (DSP0134, 7.2.1).
func (m *draft) setUUID(text string, swap bool) {
	if text == "" {
		return
	}
	b, err := hex.DecodeString(strings.NewReplacer(" ", "", "-", "", "{", "", "}", "").Replace(text))
	if err != nil || len(b) != 16 {
		m.leaveAbout(AboutUUID, "the UUID %.60q, which is not valid: the VM gets a new one", text)
		return
	}
	if swap {
		slices.Reverse(b[:4])
		slices.Reverse(b[4:6])
		slices.Reverse(b[6:8])
	}
	m.UUID = fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// assumeClock sets the clock that the guest's system expects by default.
func (m *draft) assumeClock() { m.LocalClock, m.ClockAssumed = m.System == Windows, true }

// setBootOrder takes over the first kind of device that the VM tried to boot from. kinds are in any program's words.
func (m *draft) setBootOrder(kinds ...string) {
	for _, kind := range kinds {
		switch kind = strings.ToLower(strings.TrimSpace(kind)); {
		case kind == "cdrom", kind == "dvd", kind == "cd", kind == "optical":
			m.Boot = "cd"
		case strings.HasPrefix(kind, "net"), strings.HasPrefix(kind, "ethernet"):
			m.Boot = "network"
		case kind == "hd", kind == "hdd", kind == "disk", kind == "harddisk", kind == "harddrive":
		case kind == "", kind == "none", kind == "floppy", kind == "fd":
			continue // the VM has no floppy drive, so it goes on to the next device
		default:
			m.leave("the boot device %q", kind)
			continue
		}
		return
	}
}

// setBootLetters takes over a boot order in QEMU's letters, which Xen and Proxmox VE use too.
func (m *draft) setBootLetters(order string) {
	kinds := map[byte]string{'c': "disk", 'd': "cd", 'n': "network"}
	if order = strings.TrimLeft(order, "ab"); order != "" { // floppy drives
		m.setBootOrder(cmp.Or(kinds[order[0]], order))
	}
}

// setFirmware takes over the name of a firmware, which may be empty.
func (m *draft) setFirmware(name string) {
	switch name = strings.ToLower(name); name {
	case "":
	case "bios", "efi", "uefi":
		m.UEFI = name != "bios"
		m.FirmwareAssumed = false
	default:
		m.FirmwareAssumed = true
		m.leave("the firmware %q, which is not known: set it with --firmware", name)
	}
}

// armGuest matches the guest types of VMware Fusion and VirtualBox on ARM, such as arm-ubuntu-64 and Ubuntu_arm64.
var armGuest = regexp.MustCompile(`(?i)^arm[-_]|_arm(32|64)$`)

// checkGuestType refuses a VM whose guest type, by any of its names, is for another CPU.
func checkGuestType(names ...string) error {
	if slices.ContainsFunc(names, armGuest.MatchString) {
		return errArchitecture("ARM")
	}
	return nil
}

func errArchitecture(name string) error {
	return fmt.Errorf("the VM has a CPU of the type %.40q, but VMs of this cluster have x86_64", name)
}
