package vm

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestHardwareFollowsFromTheSystem checks that Windows defaults to devices that its installer supports, and
// that explicit choices override the defaults.
func TestHardwareFollowsFromTheSystem(t *testing.T) {
	spec := Spec{Name: "dc1", MemoryMiB: 4096, CPUs: 4, DiskSize: 1 << 30, Networks: []string{"lan"}}
	spec.Hardware.OS = "windows"
	s, _, err := spec.settings().withVariables()
	if errors.Is(err, ErrNoFirmware) {
		t.Skip(err)
	}
	if err != nil || s.Validate() != nil {
		t.Fatalf("settings for Windows: %v, Validate() = %v; want no errors", err, s.Validate())
	}
	if s.Firmware != UEFI || !s.SecureBoot || !s.TPM || !s.HyperV || s.Clock != LocalClock || s.Disks[0].Bus != SATA ||
		s.Networks[0].Model != E1000E || s.Disks[1].Bus != Flash {
		t.Errorf("settings for Windows = %+v, want UEFI with its flash, Secure Boot, TPM, Hyper-V, a local clock, SATA and e1000e", s)
	}
	spec.Hardware.Firmware = BIOS
	spec.Hardware.TPM = new(false)
	spec.Hardware.DiskBus = SCSI
	spec.Hardware.CardModel = VirtIO
	if s = spec.settings(); s.Firmware != "" || s.SecureBoot || s.TPM || s.Disks[0].Bus != SCSI || s.Networks[0].Model != VirtIO ||
		s.Validate() != nil {
		t.Errorf("settings with explicit hardware = %+v, Validate() = %v; want valid settings with BIOS, SCSI and virtio, "+
			"without Secure Boot or TPM", s, s.Validate())
	}
	spec.Hardware = Hardware{}
	if s = spec.settings().OfFirstRelease(); s.slotted() || s.Validate() != nil {
		t.Errorf("settings of the first release = %+v, want valid settings without slots", s)
	}
}

func TestBadHardwareIsNamed(t *testing.T) {
	s := sound()
	s.Boot = "tape"
	s.OS = "dos"
	s.Firmware = "coreboot"
	s.Clock = "moon"
	s.OnShutdown = "maybe"
	s.SecureBoot = true
	s.Sockets = 7
	s.Tags = make([]string, 33)
	s.Description = strings.Repeat("x", 4097)
	s.Disks = append(s.Disks, Disk{Path: "b", Format: "raw", Size: 1 << 20, Bus: SATA, Slot: 5},
		Disk{Path: "c", Format: "raw", Size: 1 << 20, Bus: SCSI}, Disk{Path: "d", Format: "raw", Size: 1 << 20, Bus: "ide"})
	s.Networks = append(s.Networks, Network{Name: "lan", MAC: "52:54:00:00:00:09", Model: "ne2000", VLAN: 4095, Slot: s.Disks[0].Slot})
	err := s.Validate()
	for _, want := range []string{
		"boot", "os", "firmware", "clock", "on_shutdown", "secure_boot", "sockets", "tags", "description", "disks[1].slot", "disks[2]",
		"disks[3].bus", "networks[1].model", "networks[1].vlan", "networks[1].slot",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("nothing about %s in:\n%v", want, err)
		}
	}
}

// TestBootOrder checks that a VM boots from the device in its settings, and from its disk by default.
func TestBootOrder(t *testing.T) {
	for boot, want := range map[string]string{"": "disk", "disk": "disk", BootCD: "ide-cd", BootNetwork: "virtio-net"} {
		s := sound()
		s.Boot, s.CDDrive = boot, true
		if err := s.Validate(); err != nil {
			t.Fatal(err)
		}
		args, _ := invocation{settings: s, folder: "/v/x", paths: "/run/x", accel: AccelTCG, taps: []*os.File{nil}}.args()
		first, at := "", 100
		for _, a := range args {
			if _, order, is := strings.Cut(a, "bootindex="); is {
				n := 0
				if _, err := fmt.Sscan(strings.SplitN(order, ",", 2)[0], &n); err != nil {
					t.Fatal(err)
				}
				if n < at {
					first, at = a, n
				}
			}
		}
		if !strings.Contains(first, want) {
			t.Errorf("boot %q: first boot device = %s, want %s", boot, first, want)
		}
	}
}
