package cluster

import (
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

// slowDrain is a drain of the second node of a town whose migrations never finish.
type slowDrain struct {
	*town
	// saveRate is in MiB/s; 0: saves fail.
	saveRate uint64
	written  map[string]uint64
	// off has the time that was left when each VM was saved or asked to shut down.
	off map[string]time.Duration
}

const drainTime = 25 * time.Minute

func newSlowDrain(t *testing.T, saveRate uint64) *slowDrain {
	w := &slowDrain{town: newTown(t), saveRate: saveRate, written: map[string]uint64{}, off: map[string]time.Duration{}}
	w.State().Cluster.Format = 16
	return w
}

// run plays the drain until its deadline, and checks that every VM is off then and will start again.
func (w *slowDrain) run(force pb.DrainForce) {
	w.t.Helper()
	s := w.State()
	w.must(&pb.Command{Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: 2, Force: force, Shutdown: true, Why: "its shutdown"}}})
	for left := drainTime; left > 0; left -= time.Second {
		w.step()
		for _, c := range HurryDrain(s, 2, force, DrainDeadline{Within: drainTime, Left: left}) {
			if err := Allowed(s, c); err != nil {
				w.t.Fatalf("format 16 does not allow %v: %v", c, err)
			}
			w.must(c)
		}
		for _, name := range sortedKeys(s.Groups) {
			w.workOn(s.Groups[name], left)
		}
	}
	d := s.Nodes[2].Drain
	if d.Force != force || !d.Shutdown || d.Why != "its shutdown" {
		w.t.Errorf("the drain has become %v, want its force, reason and shutdown unchanged", d)
	}
	for _, name := range []string{"web", "mail", "wiki", "shop", "sql"} {
		g := s.Groups[name]
		startsAgain := slices.Contains(d.Held, name) || g.Owner != 2 && g.Desire == pb.Desire_DESIRE_STARTED
		if w.off[name] < drainTime/5-5*time.Second || !startsAgain {
			w.t.Errorf("%s went off with %v left, and is %v; want a fifth of the time left, and a start afterwards", name, w.off[name], g)
		}
	}
}

func (w *slowDrain) workOn(g *pb.Group, left time.Duration) {
	switch {
	case g.Type != TypeVM || g.Owner != 2:
	case g.Migration.GetCancel():
		w.must(endMove(g, message.Plain("it was cancelled")).(Report).Command)
	case g.Saving != nil && w.saveRate == 0:
		w.must(endSave(g, message.Plain("the volume is full")).(Report).Command)
	case g.Saving != nil:
		if w.written[g.Name] += w.saveRate; w.written[g.Name] >= g.MemoryMib {
			saved := &pb.GroupSaved{Name: g.Name, Id: g.Saving.Id, Epoch: g.Epoch, NodeEpoch: w.State().Nodes[2].Epoch, Size: 9}
			w.must(&pb.Command{Kind: &pb.Command_GroupSaved{GroupSaved: saved}})
		}
	case g.Desire != pb.Desire_DESIRE_STARTED && mayHaveProcess(g):
		w.off[g.Name] = left
		w.report(g, pb.GroupState_GROUP_STATE_OFFLINE)
	}
}

func (w *slowDrain) saved() (names []string) {
	for _, name := range sortedKeys(w.State().Groups) {
		if w.State().Groups[name].Saved != nil {
			names = append(names, name)
		}
	}
	return names
}

func (w *slowDrain) resize(name string, size *pb.MachineSize) {
	g := w.State().Groups[name]
	status := &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: 2, Epoch: g.Epoch, Size: size}
	w.must(&pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: name, Status: status}}})
}

func TestDrainSavesWhatCannotMigrateInTime(t *testing.T) {
	w := newSlowDrain(t, 20)
	w.run(pb.DrainForce_DRAIN_FORCE_SAVE)
	if got := w.saved(); len(got) != 5 || w.off["web"] > drainTime/3 {
		t.Errorf("%v were saved, with %v left; want all five, after migrations have had most of the time", got, w.off)
	}
}

func TestDrainShutsDownWhatCannotBeSavedInTime(t *testing.T) {
	w := newSlowDrain(t, 20)
	w.resize("sql", &pb.MachineSize{MemoryMib: 256 << 10, StopTimeoutMs: (30 * time.Minute).Milliseconds()})
	w.run(pb.DrainForce_DRAIN_FORCE_SAVE)
	if got := w.saved(); len(got) != 4 || slices.Contains(got, "sql") || w.off["sql"] < 14*time.Minute {
		t.Errorf("%v were saved, with %v left; want all but sql, whose guest has a quarter of an hour", got, w.off)
	}
}

func TestDrainShutsDownIfSavesFailOrCrawl(t *testing.T) {
	for _, rate := range []uint64{0, 1} {
		w := newSlowDrain(t, rate)
		w.run(pb.DrainForce_DRAIN_FORCE_SAVE)
		if got := w.saved(); len(got) > 0 {
			t.Errorf("%v were saved at %d MiB/s, want none", got, rate)
		}
	}
}

func TestDrainWithForceStopSavesNothing(t *testing.T) {
	w := newSlowDrain(t, 20)
	w.run(pb.DrainForce_DRAIN_FORCE_STOP)
	if got := w.saved(); len(got) > 0 {
		t.Errorf("%v were saved, want none", got)
	}
}
