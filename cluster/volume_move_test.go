package cluster

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
)

func moveVolume(to uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_VolumeMove{VolumeMove: &pb.VolumeMove{Name: "Volume1", To: to, Reason: "wanted"}}}
}

func letGo(epoch, node, nodeEpoch uint64) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_VolumeReleased{VolumeReleased: &pb.VolumeReleased{Name: "Volume1", Epoch: epoch, Node: node, NodeEpoch: nodeEpoch}},
	}
}

// TestCoordinatorMovesAfterRelease checks that a planned coordinator move completes only after the
// release.
func TestCoordinatorMovesAfterRelease(t *testing.T) {
	d := newDB(t)
	d.must(&pb.Command{
		Kind: &pb.Command_VolumeReport{VolumeReport: &pb.VolumeReport{Name: "Volume1", Node: 2, NodeEpoch: 1, ServingEpoch: 1}},
	})
	d.refused(moveVolume(2), "already")
	d.refused(letGo(1, 2, 1), "no move of the coordinator")
	d.must(moveVolume(1))
	d.must(moveVolume(1)) // idempotent
	key := Key(KeyTag("c1"), 2, 1)
	at2 := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true,
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct", Epoch: 1, Key: key, Coordinating: true, Size: 1}},
	}
	if a, ok := find[Relinquish](Act(d.State(), at2)); !ok || a.Epoch != 1 {
		t.Fatalf("the coordinator does not release the volume; actions = %v", Act(d.State(), at2))
	}
	// The coordinator restarted instead, so it cannot report a release and must serve the volume first.
	at2.Volumes["Volume1"] = LocalVolume{State: "direct", Epoch: 1, Key: key}
	if _, ok := find[Coordinate](Act(d.State(), at2)); !ok {
		t.Fatalf("no node coordinates the volume; actions = %v", Act(d.State(), at2))
	}
	at2.Volumes["Volume1"] = LocalVolume{State: "direct", Epoch: 1, Key: key, Released: 1}
	acts := Act(d.State(), at2)
	if _, ok := find[Coordinate](acts); ok {
		t.Fatalf("the node coordinates the volume again after releasing it: %v", acts)
	}
	said := false
	for _, a := range acts {
		if r, ok := a.(Report); ok && r.Command.GetVolumeReleased() != nil {
			d.must(r.Command)
			said = true
		}
	}
	if v := d.State().Volumes["Volume1"]; !said || v.Coordinator != 1 || v.Epoch != 2 || v.MoveTo != 0 {
		t.Fatalf("volume after the release = %v, want a reported release, coordinator 1, epoch 2 and no pending move", v)
	}
	d.refused(letGo(1, 2, 1), "epoch")
}

// TestLateReleaseOfCancelledMoveIsIgnored checks that a late release changes nothing after the move's target
// went down.
func TestLateReleaseOfCancelledMoveIsIgnored(t *testing.T) {
	d := newDB(t)
	d.must(moveVolume(1))
	d.must(down(1, 1))
	if v := d.State().Volumes["Volume1"]; v.Coordinator != 2 || v.MoveTo != 0 || v.Epoch != 2 {
		t.Fatalf("volume after the move's target died = %v, want coordinator 2, epoch 2 and no pending move", v)
	}
	d.refused(letGo(1, 2, 1), "epoch")
	d.refused(moveVolume(1), "not up")
	// A release from an earlier node epoch is ignored too.
	d = newDB(t)
	d.must(moveVolume(1))
	d.must(down(2, 1))
	d.refused(letGo(1, 2, 1), "has ended")
}

func find[A Action](acts []Action) (A, bool) {
	for _, a := range acts {
		if a, ok := a.(A); ok {
			return a, true
		}
	}
	var none A
	return none, false
}

// TestVolumesAreSpread checks that coordinator roles move off an overloaded node one at a time until they are
// balanced.
func TestVolumesAreSpread(t *testing.T) {
	d := newDB(t)
	for _, name := range []string{"Volume2", "Volume3", "Volume4"} {
		d.s.Volumes[name] = &pb.Volume{Name: name, Disk: "d" + name, Coordinator: 2, Epoch: 1, Formatted: true}
	}
	for _, v := range d.s.Volumes {
		v.ReadyEpoch = v.Epoch
		v.Status = map[uint64]*pb.VolumeStatus{1: {State: "direct", NodeEpoch: 1}, 2: {State: "direct", NodeEpoch: 1}}
	}
	c := NewController(normal)
	step := func(after time.Duration) []*pb.Command {
		now := t0.Add(after)
		return c.Step(input(d, now, Heard{Raft: now, Renewed: now, Granted: now})).Commands
	}
	if got := step(10 * time.Second); len(got) != 0 {
		t.Fatalf("coordinators move too early: %v", got)
	}
	moved := 0
	for i := range 10 {
		got := step(2*time.Minute + time.Duration(i)*time.Second)
		if len(got) == 0 {
			break
		}
		if len(got) != 1 || got[0].GetVolumeMove() == nil {
			t.Fatalf("decisions with an overloaded coordinator = %v, want one VolumeMove", got)
		}
		d.must(got[0])
		if again := step(2*time.Minute + time.Duration(i)*time.Second); len(again) != 0 {
			t.Fatalf("two coordinators move at once: %v", again)
		}
		name := got[0].GetVolumeMove().Name
		d.must(&pb.Command{
			Kind: &pb.Command_VolumeReleased{VolumeReleased: &pb.VolumeReleased{Name: name, Epoch: d.s.Volumes[name].Epoch, Node: 2, NodeEpoch: 1}},
		})
		d.s.Volumes[name].ReadyEpoch = d.s.Volumes[name].Epoch
		moved++
	}
	if moved != 2 {
		t.Fatalf("%d volumes moved, want 2: %v", moved, d.s.Volumes)
	}
}

// TestCoordinatorWithoutAPathHandsOver checks that a coordinator without a path releases the volume at once,
// and that the next coordinator first aborts its outstanding writes, unless it was fenced meanwhile.
func TestCoordinatorWithoutAPathHandsOver(t *testing.T) {
	d := newDB(t)
	report := func(node uint64, state string, serving uint64) {
		d.must(&pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: &pb.VolumeReport{
			Name: "Volume1", Node: node, NodeEpoch: 1, Status: &pb.VolumeStatus{State: state}, ServingEpoch: serving,
		}}})
	}
	report(2, PathLost, 1)
	c := NewController(normal)
	step := func(after time.Duration) []*pb.Command {
		now := t0.Add(after)
		return c.Step(input(d, now, Heard{Raft: now, Renewed: now, Granted: now})).Commands
	}
	if got := step(0); len(got) != 0 {
		t.Fatalf("the coordinator moves immediately after the path was lost: %v", got)
	}
	if got := step(time.Second); len(got) != 0 {
		t.Fatalf("the coordinator moves before the other nodes have checked their own paths: %v", got)
	}
	got := step(normal.handOverDelay())
	if len(got) != 1 || got[0].GetVolumeMove().GetTo() != 1 {
		t.Fatalf("decisions after the coordinator lost its path = %v, want one VolumeMove to node 1", got)
	}
	d.must(got[0])
	key := Key(KeyTag("c1"), 2, 1)
	at2 := Local{
		Node: 2, Keeper: true, KeeperEpoch: 1, Lease: true, Volumes: map[string]LocalVolume{"Volume1": {State: PathLost, Epoch: 1, Key: key}},
	}
	if _, ok := find[Relinquish](Act(d.State(), at2)); !ok {
		t.Fatalf("the coordinator does not release the volume; actions = %v", Act(d.State(), at2))
	}
	word := letGo(1, 2, 1)
	word.GetVolumeReleased().Session = []byte("session of s2")
	d.must(word)
	at1 := Local{
		Node: 1, Keeper: true, KeeperEpoch: 1, Lease: true,
		Volumes: map[string]LocalVolume{"Volume1": {State: "direct", Epoch: 2, Key: Key(KeyTag("c1"), 1, 1)}},
	}
	if a, ok := find[Coordinate](Act(d.State(), at1)); !ok || string(a.Supplant) != "session of s2" {
		t.Fatalf("actions of the next coordinator = %v, want Coordinate that supplants the session of s2", Act(d.State(), at1))
	}
	// The node can redirect its I/O from now on, and gets the full timeout for that.
	if got := step(normal.PathLost); len(got) != 0 {
		t.Fatalf("the node is declared dead before it could redirect its I/O through the next coordinator: %v", got)
	}
	if got := step(2*normal.PathLost - time.Millisecond); len(got) != 0 {
		t.Fatalf("the node is declared dead too early: %v", got)
	}
	if got := step(2 * normal.PathLost); len(got) != 1 || got[0].GetNodeDown().GetNode() != 2 {
		t.Fatalf("decisions after the timeout without a path = %v, want NodeDown of node 2", got)
	}
	fenced := newDB(t)
	fenced.s = proto.CloneOf(d.s)
	fenced.must(down(2, 1))
	fenced.must(proof(2, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	if a, ok := find[Coordinate](Act(fenced.State(), at1)); !ok || a.Supplant != nil {
		t.Fatalf("action after the previous coordinator was fenced = %v, want Coordinate without Supplant", a)
	}
	report(1, "direct", 2)
	if v := d.State().Volumes["Volume1"]; v.Unsettled != 0 || v.Session != nil {
		t.Fatalf("volume once the coordinator serves it = %v, want no unsettled node and no session", v)
	}
}

func TestHandOverWaitsForTheOtherNodesWithEveryProfile(t *testing.T) {
	for _, p := range Profiles() {
		if got := p.handOverDelay(); got <= time.Second || got >= p.PathLost {
			t.Errorf("delay of the profile %s = %v, want more than the 1s between checks and less than the path timeout %v",
				p.Name, got, p.PathLost)
		}
	}
}
