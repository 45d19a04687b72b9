package vm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"quorate/resources/vm/foreign"
)

// withFlash adds the disk that a VM with UEFI gets when it is created.
func withFlash(s Settings) Settings {
	if s.Firmware == UEFI {
		s.Disks = append(s.Disks, Disk{Path: variablesFile, Format: "raw", Size: 1 << 20, Bus: Flash, Slot: 1})
	}
	return s
}

// TestImportedVMKeepsItsHardware checks that an imported VM keeps its hardware, and gets no device for which
// the guest may lack a driver.
func TestImportedVMKeepsItsHardware(t *testing.T) {
	const id = "383dfa46-222f-4ef5-b3d6-e6c78e54d6e4"
	m := foreign.Machine{
		Name: "sql", UUID: id, MemoryMiB: 4096, CPUs: 4, Sockets: 2, System: foreign.Windows, UEFI: true, SecureBoot: true, TPM: true,
		LocalClock: true, Description: strings.Repeat("ж", 3000),
		Cards: []foreign.Card{
			{Network: "VM Network", MAC: "005056010203"},
			{Network: "b", MAC: "00-50-56-01-02-03", VirtIO: true, VLAN: 42},
			{Network: "c", MAC: "FFFFFFFFFFFF"},
		},
		Disks: []foreign.Disk{{File: "a", Size: 5000}, {File: "b", Bus: "virtio"}, {File: "c", Bus: "scsi"}, {}, {}, {}, {}},
		Left:  []string{"a parallel port"},
	}
	s, left := Adopt(m)
	if err := withFlash(s).withMACs().Validate(); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"sata 1", "virtio 4", "scsi 1", "sata 2", "sata 3", "sata 4", "scsi 2"} {
		if got := fmt.Sprint(s.Disks[i].Bus, " ", s.Disks[i].Slot); got != want {
			t.Errorf("disk %d is on %s, want %s", i, got, want)
		}
	}
	if n := s.Networks; n[0].MAC != "00:50:56:01:02:03" || n[0].Model != E1000E || n[1].MAC == n[0].MAC || n[1].Model != VirtIO ||
		n[1].VLAN != 42 || n[1].MAC+n[2].MAC != "" {
		t.Errorf("Adopt gave the NICs %+v, want their models and VLAN, and no duplicate or invalid MAC", n)
	}
	if d := cmp.Diff([]string{
		"the controller of disk 7: it is on virtio SCSI, for which Windows needs a driver",
		"a parallel port", "the end of its description: at most 4096 bytes are kept",
		`the MAC address "00-50-56-01-02-03" of NIC 2, which is invalid or used twice: it gets a new one`,
		`the MAC address "FFFFFFFFFFFF" of NIC 3, which is invalid or used twice: it gets a new one`,
	}, left); d != "" {
		t.Errorf("items not imported (-want +got):\n%s", d)
	}
	if s.UUID != id || s.Firmware != UEFI || !s.SecureBoot || !s.TPM || !s.HyperV || s.Clock != LocalClock || s.Sockets != 2 ||
		s.Disks[0].Size != 8192 {
		t.Errorf("Adopt = %+v, want the UUID, firmware, TPM, clock, sockets and disk size of the description", s)
	}
}

// TestEveryDescriptionBecomesAMachine checks that any description yields valid settings, unless it has more
// disks than fit.
func TestEveryDescriptionBecomesAMachine(t *testing.T) {
	const seed = 22
	r := rand.New(rand.NewPCG(seed, seed))
	buses := []string{"", "virtio", "scsi"}
	for range 1000 {
		m := foreign.Machine{
			Name: "m", UUID: "?", MemoryMiB: 16 + r.Int64N(1<<20), CPUs: r.IntN(64), System: []string{"", "linux", "windows", "other"}[r.IntN(4)],
			UEFI: r.IntN(2) == 0, SecureBoot: r.IntN(2) == 0,
		}
		for range 1 + r.IntN(maxDisks-1) { // plus one disk for the firmware's variables
			m.Disks = append(m.Disks, foreign.Disk{Bus: buses[r.IntN(3)]})
		}
		for range r.IntN(20) {
			m.Cards = append(m.Cards, foreign.Card{Network: "n", VirtIO: r.IntN(2) == 0})
		}
		s, left := Adopt(m)
		if err := withFlash(s).withMACs().Validate(); err != nil || len(s.Networks) < len(m.Cards) && len(left) == 0 {
			t.Fatalf("Adopt(%+v) gave invalid settings or silently dropped a NIC: %v", m, err)
		}
	}
}

func TestCPUModelIgnoresCaseWhereQEMUDoesNotNeedIt(t *testing.T) {
	for text, want := range map[string]string{"Cluster": ClusterCPU, "HOST": "host", "X86_64_v3": "x86-64-v3", "EPYC-Rome": "EPYC-Rome"} {
		if s, err := parse([]byte("cpu_model: " + text)); err != nil || s.CPUModel != want {
			t.Errorf("parse of %s = %q, %v; want %s", text, s.CPUModel, err, want)
		}
	}
}
