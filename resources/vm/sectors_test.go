package vm_test

import (
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// TestGuestSeesItsSectorSizes also checks that QEMU accepts the sizes for a hot-plug.
func TestGuestSeesItsSectorSizes(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l, h := newLab(t), newHost(t, runDir(t))
	l.settings.GuestAgent = true
	l.settings.Disks[0].PhysicalSectorSize = vm.LargeSector
	m := start(t, h, l)
	wait.For(t, "its agent is there", func() bool { there, err := m.AgentThere(t.Context()); return err == nil && there })
	for _, bus := range []string{vm.VirtIO, vm.SCSI} {
		now(t, changed(t, h, l, m, changes.AddDisk{Size: 1 << 20, Bus: bus, LogicalSectorSize: vm.LargeSector}))
	}
	sees(t, agentOf(t, m), "the guest has the sizes", `[ "$(echo $(cat /sys/block/vd[ab]/queue/*ical_block_size))" = "512 4096 4096 4096" ]`)
	for want, c := range map[string]changes.Change{
		"use scsi or virtio":  changes.SetDisk{Disk: "disk1", Bus: vm.SATA},
		"must be 512 or 4096": changes.AddDisk{Size: 1 << 20, LogicalSectorSize: 520},
	} {
		if _, err := changes.Run(t.Context(), h, l.folder, m, c, anything); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Run(%+v) = %v, want %q", c, err, want)
		}
	}
}
