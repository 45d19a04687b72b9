package cluster

import (
	"slices"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func sizeOf(memory uint64, networks ...string) *pb.MachineSize {
	return &pb.MachineSize{MemoryMib: memory, Cpus: uint32(memory / 512), Cards: &pb.Cards{Networks: networks}}
}

// sized returns a status report for sql with its current size and the size for its next start.
func sized(node, epoch uint64, st pb.GroupState, size, next *pb.MachineSize) *pb.Command {
	c := status(node, epoch, st)
	c.GetGroupReport().Status.Size, c.GetGroupReport().Status.Next = size, next
	return c
}

// TestPlacementUsesStartedSize checks that a running VM counts with the size that it was started with, and
// fails over with the size in its edited settings.
func TestPlacementUsesStartedSize(t *testing.T) {
	d := newDB(t)
	g := d.State().Groups["sql"]
	has := func(when string, memory uint64, cpus uint32, networks ...string) {
		t.Helper()
		if g.MemoryMib != memory || g.Cpus != cpus || !slices.Equal(g.Cards.GetNetworks(), networks) {
			t.Errorf("%s: the VM has %d MiB, %d vCPUs and the NICs %v; want %d, %d and %v",
				when, g.MemoryMib, g.Cpus, g.Cards, memory, cpus, networks)
		}
		if err := d.holdings.Check(d.State()); err != nil {
			t.Errorf("%s: holdings.Check = %v, want nil", when, err)
		}
	}
	d.must(sized(2, 1, pb.GroupState_GROUP_STATE_ONLINE, sizeOf(1024, "a"), sizeOf(4096, "b")))
	has("it runs", 1024, 2, "a")
	if n := needNow(g); n.MemoryMiB != 4096 || n.CPUs != 8 {
		t.Errorf("needNow = %+v, want the next size of 4096 MiB and 8 vCPUs", n)
	}
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_PAUSED)) // a report without the size
	has("nobody says", 1024, 2, "a")
	d.must(down(2, 1))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	d.must(assign(1, 1))
	has("it starts elsewhere", 4096, 8, "b")
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(sized(1, 2, pb.GroupState_GROUP_STATE_OFFLINE, sizeOf(512), nil))
	has("it is off, and was changed", 512, 1)
	start := desire("sql", pb.Desire_DESIRE_STARTED)
	start.GetGroupDesire().Size = sizeOf(2048, "a")
	d.must(start)
	has("it is to start, and was changed just now", 2048, 4, "a")
}

// TestSavedMachineKeepsItsSize checks that a saved VM keeps its size even if its settings were changed.
func TestSavedMachineKeepsItsSize(t *testing.T) {
	d := newDB(t)
	g := d.State().Groups["sql"]
	has := func(when string) {
		t.Helper()
		if n := needNow(g); g.MemoryMib != 1024 || n.MemoryMiB != 1024 {
			t.Errorf("%s: the VM is counted with %d MiB and placed with %d, want 1024 for both", when, g.MemoryMib, n.MemoryMiB)
		}
	}
	d.must(sized(2, 1, pb.GroupState_GROUP_STATE_ONLINE, sizeOf(1024), sizeOf(1<<20)))
	g.Saved = &pb.SavedState{Id: 7}
	d.must(sized(2, 1, pb.GroupState_GROUP_STATE_OFFLINE, sizeOf(1<<20), nil))
	has("it is saved")
	d.must(assign(1, 1))
	has("another node has it")
	starts := status(1, 2, pb.GroupState_GROUP_STATE_STARTING)
	starts.GetGroupReport().Saved = 7
	d.must(starts)
	has("it is about to go on")
	g.Saved = nil // the saved state has been used
	d.must(sized(1, 2, pb.GroupState_GROUP_STATE_ONLINE, sizeOf(1024), sizeOf(1<<20)))
	if n := needNow(g); g.MemoryMib != 1024 || n.MemoryMiB != 1<<20 {
		t.Errorf("after resuming, the VM is counted with %d MiB, and with %d for its next start; want 1024 and %d",
			g.MemoryMib, n.MemoryMiB, 1<<20)
	}
}

// TestSizesCountFromTheirFormatOn checks that sizes reported earlier are adopted at the format upgrade.
func TestSizesCountFromTheirFormatOn(t *testing.T) {
	d := newDB(t)
	d.State().Cluster.Format = SizeFormat - 1
	d.State().Groups["sql"].MemoryMib = 128
	d.must(sized(2, 1, pb.GroupState_GROUP_STATE_ONLINE, sizeOf(1024), nil))
	if m := d.State().Groups["sql"].MemoryMib; m != 128 {
		t.Errorf("memory after a size report = %d MiB in format %d, want still 128", m, SizeFormat-1)
	}
	d.must(canFormat(1, SizeFormat))
	d.must(canFormat(2, SizeFormat))
	d.must(&pb.Command{Kind: &pb.Command_ClusterUpgrade{ClusterUpgrade: &pb.ClusterUpgrade{Format: SizeFormat}}})
	if m := d.State().Groups["sql"].MemoryMib; m != 1024 {
		t.Errorf("memory = %d MiB after the upgrade to format %d, want the reported 1024", m, SizeFormat)
	}
}

// reportsOf returns a node's status reports for sql.
func reportsOf(d *db, l Local) (out []*pb.GroupStatus) {
	for _, a := range Act(d.State(), l) {
		if r, is := a.(Report); is && r.Command.GetGroupReport() != nil {
			d.must(r.Command)
			out = append(out, r.Command.GetGroupReport().Status)
		}
	}
	return out
}

// TestChangedSettingsAreReportedOnce checks that changed settings of a running or stopped VM are reported
// once, and that the reason why the VM is off is kept.
func TestChangedSettingsAreReportedOnce(t *testing.T) {
	d := newDB(t)
	l := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Volumes: map[string]LocalVolume{"Volume1": {State: "direct", Epoch: 1}},
		Machines: map[string]LocalMachine{"sql": {Running: true, Size: sizeOf(1024)}}, Settings: map[string]*pb.MachineSize{"sql": sizeOf(1024)},
	}
	g := d.State().Groups["sql"]
	once := func(when string) {
		t.Helper()
		if first, again := reportsOf(d, l), reportsOf(d, l); len(first) != 1 || len(again) != 0 {
			t.Errorf("%s: reports = %v and then %v, want one and then none", when, first, again)
		}
	}
	once("it runs")
	l.Settings["sql"] = sizeOf(2048)
	once("its settings are changed")
	l.Settings = nil
	if again := reportsOf(d, l); len(again) != 0 {
		t.Errorf("reports of a restarted clusterd that has read no settings yet = %v, want none", again)
	}
	l.Settings = map[string]*pb.MachineSize{"sql": sizeOf(2048)}
	if g.MemoryMib != 1024 || g.Next.GetMemoryMib() != 2048 {
		t.Errorf("the VM has %d MiB and the next size %v, want 1024 and 2048 MiB", g.MemoryMib, g.Next)
	}
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	off := status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE)
	off.GetGroupReport().Status.Ending, off.GetGroupReport().Status.Detail = pb.Ending_ENDING_LATE, "its power was cut"
	d.must(off)
	events := d.State().Events
	if e := events[len(events)-1]; e.Kind != "group-state" || e.Level != Warning || !strings.Contains(e.Text, "its power was cut") {
		t.Errorf("newest event = %v, want a group-state warning that the power was cut", e)
	}
	for _, late := range []pb.GroupState{
		pb.GroupState_GROUP_STATE_ONLINE, pb.GroupState_GROUP_STATE_PAUSED, pb.GroupState_GROUP_STATE_STOPPING,
	} {
		if r := d.do(status(2, 1, late)); r.Code != pb.Code_CODE_STALE {
			t.Errorf("result of a %v report that predates the stop = %v, want CODE_STALE", late, r)
		}
	}
	l.Machines = nil
	once("it is off")
	if g.MemoryMib != 2048 || g.Next != nil || g.Status.Ending != pb.Ending_ENDING_LATE || g.Status.Detail != "its power was cut" {
		t.Errorf("group = %v, want 2048 MiB and its ending preserved", g)
	}
}
