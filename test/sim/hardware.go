package sim

import (
	"fmt"
	"time"

	"quorate/cluster"
	"quorate/resources/vm"
)

// hardwareCheck verifies that a VM never runs without a disk whose hot-plug was acknowledged. The disk is
// added to the settings file first and then to the process, and a migration carries it in the settings.
type hardwareCheck struct {
	w *world
	// written is the number of extra disks in each VM's settings file, and acknowledged the number that was
	// confirmed to an administrator.
	written, acknowledged map[string]int
}

func (c *hardwareCheck) runs(m *machine) {
	if want := c.acknowledged[m.group]; m.disks < want {
		c.w.fail("hardware", "%s runs on %s with %d disks that were added, and had %d", m.group, m.n.name, m.disks, want)
	}
}

// disksOf returns the disks of a VM with the given number of extra disks.
func disksOf(added int) []vm.Disk {
	out := []vm.Disk{{Path: "disk0.raw", Format: "raw", Size: 1 << 20}}
	for i := range added {
		out = append(out, vm.Disk{Path: fmt.Sprintf("disk%d.raw", i+1), Format: "raw", Size: 1 << 20, Bus: vm.SCSI, Slot: i + 1})
	}
	return out
}

// mostAdded is the maximum number of extra disks per VM.
const mostAdded = 12

// plug hot-plugs a disk into a running VM as node/member does, excluding other operations on the VM.
func (a *admin) plug(group string) {
	check := &a.w.checks.hardware
	for _, n := range a.w.nodes {
		m, c := n.machine(group), n.clusterd
		if m == nil || !m.running || c == nil || c.agent == nil || c.p.frozen || check.written[group] >= mostAdded {
			continue
		}
		lane := cluster.StartMachine{Group: group}.Lane()
		if !c.agent.Busy.Begin(lane) {
			continue
		}
		c.p.spawn(func() {
			defer c.agent.Busy.End(lane)
			a.w.e.sleep(a.w.e.between(time.Millisecond, 100*time.Millisecond))
			check.written[group]++
			a.w.e.sleep(a.w.e.between(time.Millisecond, 300*time.Millisecond))
			if m.p.dead || c.p.dead {
				return // the disk is already in the settings file
			}
			m.disks = check.written[group]
			check.acknowledged[group] = m.disks
			a.w.done.Plugged++
			a.w.tell("admin", "adds a disk to %s on %s: it has %d", group, n.name, m.disks)
		})
		return
	}
}
