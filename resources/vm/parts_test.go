package vm_test

import (
	"cmp"
	"testing"

	"quorate/host/qemu/qmp"
)

// TestDisksAreMeasuredByTheirNames checks that QEMU's statistics for a disk can be found by the disk's name
// in QEMU.
func TestDisksAreMeasuredByTheirNames(t *testing.T) {
	m := start(t, newHost(t, runDir(t)), booting(t, "web", []byte{0xf4, 0xeb, 0xfd})) // hlt; jmp -3
	disks, _ := m.Parts()
	q, err := m.Monitor(t.Context())
	var all []qmp.BlockStats
	if err == nil {
		all, err = q.QueryBlockStats(t.Context())
	}
	if err != nil || len(disks) == 0 {
		t.Fatalf("disks = %v, QueryBlockStats error = %v; want disks and no error", disks, err)
	}
	found := 0
	for _, b := range all {
		if disks[cmp.Or(b.Device, b.Node)] != "" {
			found++
		}
	}
	if found != len(disks) {
		t.Errorf("QEMU has statistics for %+v, but the VM has the disks %v", all, disks)
	}
}
