package cluster

import (
	"strings"
	"testing"
	"time"
)

func TestDiskFaultThatNodedReportsIsCommitted(t *testing.T) {
	d := newDB(t)
	c := NewController(normal)
	leases := NewLeases(normal)
	now := t0.Add(time.Minute)
	alarms := d.alarms()
	report := func(fault string) { // clusterd of the node is silent
		leases.Renew(now, Leadership{Leads: true, Term: 7, LastQuorum: now}, d.State(), 2, 1)
		leases.NoteDiskFault(2, fault)
		for _, cmd := range c.Step(input(d, now, leases.Heard(7, 2, t0))).Commands {
			d.must(cmd)
		}
	}
	report("it is read-only")
	report("it is read-only")
	if got := alarms(); got != "node-unmonitored node-disk-failed" {
		t.Errorf("alarms after two reports of a disk fault = %q, want node-unmonitored and node-disk-failed", got)
	}
	if why := Candidates(d.State())[1].Unfit; !strings.Contains(why, "read-only") {
		t.Errorf("Unfit of the node with the disk fault = %q, want it to contain \"read-only\"", why)
	}
	report("")
	if d.State().Nodes[2].DiskFault != "" || Candidates(d.State())[1].Unfit != "" {
		t.Errorf("node after its disk recovered = %v, want no fault and fit for VMs", d.State().Nodes[2])
	}
}
