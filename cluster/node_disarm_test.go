package cluster

import (
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

func disarmFor(length time.Duration) *pb.Command {
	return &pb.Command{AtMs: 9, Kind: &pb.Command_Disarm{Disarm: &pb.Disarm{ForMs: length.Milliseconds(), Why: "the switch is replaced"}}}
}

// TestDisarmedClusterDeclaresNoNodeDead checks that a failed node stays up until the disarm period ends, and
// then fails over at once.
func TestDisarmedClusterDeclaresNoNodeDead(t *testing.T) {
	d := newDB(t)
	c := NewController(normal)
	cut := t0.Add(time.Minute)
	last := Heard{Raft: cut, Renewed: cut, Granted: cut}
	step := func(after time.Duration) string {
		t.Helper()
		got := c.Step(input(d, cut.Add(after), last))
		for _, cmd := range got.Commands {
			d.must(cmd)
		}
		if len(got.Changes) > 0 && disarmed(d.State()) != nil {
			t.Errorf("vote changes after %v = %v, want none while the cluster is disarmed", after, got.Changes)
		}
		return kinds(got)
	}
	d.must(disarmFor(time.Minute))
	d.refused(down(2, 1), "the cluster is disarmed: s2 is not declared dead")
	for _, x := range []struct {
		after time.Duration
		want  string
	}{{time.Second, ""}, {2 * time.Second, "NodeHeld"}, {20 * time.Second, ""}, {32 * time.Second, "DisarmLeft"}, {60 * time.Second, ""}} {
		if got := step(x.after); got != x.want {
			t.Fatalf("after %v: %q, not %q", x.after, got, x.want)
		}
	}
	if n := d.State().Nodes[2]; n.State != pb.NodeState_NODE_STATE_UP || !strings.Contains(n.Held, "has not answered") {
		t.Fatalf("node = %v, want up and held", n)
	}
	if got := step(61 * time.Second); got != "Arm" {
		t.Fatalf("decisions after the disarm period expired = %q, want Arm", got)
	}
	if e := d.State().Events[len(d.State().Events)-1]; e.Level != Warning ||
		!strings.Contains(e.Text, "armed again because the time limit expired; it will now act on: s2") {
		t.Errorf("newest event = %v, want a warning that the time limit expired and the cluster will act on s2", e)
	}
	if got := step(61 * time.Second); got != "NodeDown" {
		t.Fatalf("decisions after the cluster was armed = %q, want NodeDown", got)
	}
}

// TestDisarmCountdownSurvivesLeaderChange checks that a new leader continues from the committed remaining
// time, regardless of clocks.
func TestDisarmCountdownSurvivesLeaderChange(t *testing.T) {
	d := newDB(t)
	d.must(disarmFor(10 * time.Minute))
	spent := time.Duration(0)
	for clock := t0.Add(time.Hour); disarmed(d.State()) != nil; clock = clock.Add(-24 * time.Hour) {
		c := NewController(normal)
		for i := range 3 {
			now := clock.Add(time.Duration(i) * 35 * time.Second)
			in := input(d, now, Heard{Raft: now, Renewed: now, Granted: now})
			in.LeaderSince = clock
			for _, cmd := range c.Step(in).Commands {
				d.must(cmd)
			}
		}
		if spent += 70 * time.Second; spent > 12*time.Minute {
			t.Fatalf("disarm state after %v = %v, want the period to end within 12 minutes", spent, disarmed(d.State()))
		}
	}
	if spent < 10*time.Minute {
		t.Errorf("the disarm period ended after %v, want at least 10 minutes", spent)
	}
}

// TestDisarmedClusterStartsNothingUnasked checks that a crashed VM restarts only on an administrator's
// request.
func TestDisarmedClusterStartsNothingUnasked(t *testing.T) {
	d := newDB(t)
	d.must(disarmFor(time.Minute))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_FAILED))
	at2 := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, WallMS: 1 << 40, Machines: map[string]LocalMachine{},
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct", Epoch: 1, Key: Key(KeyTag("c1"), 2, 1), Coordinating: true}},
	}
	starts := func() bool {
		_, ok := find[StartMachine](Act(d.State(), at2))
		return ok
	}
	if starts() {
		t.Error("the VM starts without a request while the cluster is disarmed")
	}
	d.refused(status(2, 1, pb.GroupState_GROUP_STATE_STARTING), "the cluster is disarmed")
	d.must(desire("sql", pb.Desire_DESIRE_STARTED))
	if !starts() {
		t.Error("it does not start though an administrator wants it")
	}
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_STARTING))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_ONLINE))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_FAILED))
	if starts() {
		t.Error("the VM is restarted without a request while the cluster is disarmed")
	}
	d.must(&pb.Command{Kind: &pb.Command_Arm{Arm: &pb.Arm{}}})
	if !starts() {
		t.Error("the VM does not start after the cluster was armed")
	}
	d.refused(&pb.Command{Kind: &pb.Command_Arm{Arm: &pb.Arm{}}}, "is not disarmed")
}

// TestDisarmedClusterMovesNothing checks that a stopped node keeps its groups, and that only its volume gets
// another coordinator.
func TestDisarmedClusterMovesNothing(t *testing.T) {
	d := newDB(t)
	d.must(disarmFor(time.Minute))
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 2, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	c := NewController(normal)
	now := t0.Add(time.Hour)
	got := c.Step(input(d, now, Heard{}))
	if kinds(got) != "VolumeAssign" {
		t.Fatalf("decisions for a stopped node while disarmed = %q, want only VolumeAssign", kinds(got))
	}
	d.must(got.Commands[0])
	d.refused(assign(1, 1), "the cluster is disarmed: sql stays with s2")
	d.must(&pb.Command{Kind: &pb.Command_Arm{Arm: &pb.Arm{}}})
	if got := kinds(c.Step(input(d, now, Heard{}))); got != "GroupAssign" {
		t.Fatalf("decisions after the cluster was armed = %q, want GroupAssign", got)
	}
}

// TestDrainPausesWhileDisarmed checks that a drain pauses while the cluster is disarmed.
func TestDrainPausesWhileDisarmed(t *testing.T) {
	w := newTown(t)
	w.must(disarmFor(20 * time.Second))
	w.drain(0)
	for range 15 {
		if got := w.step(); got != "" {
			t.Fatalf("decisions for a drain while the cluster is disarmed = %q, want none", got)
		}
		w.work()
	}
	w.until(60, "drained", w.isDrained)
}

// TestDisarmedAtMostADay checks the limits of the disarm duration.
func TestDisarmedAtMostADay(t *testing.T) {
	d := newDB(t)
	for _, length := range []time.Duration{0, -time.Second, DisarmedAtMost + time.Second} {
		d.refused(disarmFor(length), "for up to")
	}
}
