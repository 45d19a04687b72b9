package cluster

import (
	"slices"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
)

// TestFencedNodeHoldsNothingAtACoordinator checks that a fenced node's leases and locks are dropped up to its
// fenced epoch, even if it is up again or removed. Later connections and unfenced nodes keep theirs.
func TestFencedNodeHoldsNothingAtACoordinator(t *testing.T) {
	d := newDB(t)
	d.State().Volumes["Volume1"].ReadyEpoch = 1
	told := func(node, epoch uint64) bool {
		t.Helper()
		l := at(d, 2, "sql")
		v := l.Volumes["Volume1"]
		v.Holders = map[uint64]uint64{2: 1, node: epoch}
		l.Volumes["Volume1"] = v
		a, ok := find[Coordinate](Act(d.State(), l))
		if ok && (!slices.Equal(a.Evicted, []uint64{node}) || a.Until[node] < epoch) {
			t.Fatalf("action = %+v, want node %d evicted up to epoch %d", a, node, epoch)
		}
		return ok
	}
	if told(1, 1) {
		t.Fatal("a node that is up is evicted")
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2}}})
	if told(1, 1) {
		t.Fatal("a node that is not fenced is evicted")
	}
	d.must(proof(1, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	d.must(proof(1, 1, pb.ProofKind_PROOF_KIND_KEYS_REMOVED, "v"))
	if !told(1, 1) {
		t.Fatal("a fenced node keeps its leases and locks")
	}
	if told(1, 2) {
		t.Fatal("a node that has come back is evicted by a stale database")
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 1, Epoch: 1}}})
	if !told(1, 1) || told(1, 2) || told(1, 0) {
		t.Fatal("a node that is up again must lose only the leases and locks of its earlier epoch")
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 2, Fencer: 2, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 1}}})
	if !told(1, 0) {
		t.Fatal("a removed node keeps its leases and locks")
	}
}

// TestNodeThatCannotOpenAVolumeDoesNotBlockIt checks that a new coordinator stops waiting for a node that
// returned without a path to the LUN.
func TestNodeThatCannotOpenAVolumeDoesNotBlockIt(t *testing.T) {
	d := newDB(t)
	d.State().Volumes["Volume1"].ReadyEpoch = 1
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 1, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 1, Epoch: 1}}})
	reports := func(l Local) {
		t.Helper()
		r, ok := find[Report](Act(d.State(), l))
		if !ok || r.Command.GetVolumeReport() == nil {
			t.Fatalf("action = %+v, want a volume report", r)
		}
		d.must(r.Command)
	}
	evicted := func(owes time.Duration) bool {
		l := at(d, 2, "sql")
		v := l.Volumes["Volume1"]
		v.State = "paused"
		v.Holders = map[uint64]uint64{1: 0, 2: 1}
		v.Owing = map[uint64]time.Duration{1: owes}
		l.Volumes["Volume1"] = v
		a, ok := find[Coordinate](Act(d.State(), l))
		return ok && slices.Equal(a.Evicted, []uint64{1}) && a.Until[1] == 1
	}
	if evicted(time.Hour) {
		t.Fatal("a node that may have opened the volume is evicted")
	}
	without := at(d, 1)
	without.Volumes, without.Unreached = nil, map[string]string{"Volume1": "path-lost"}
	reports(without)
	if evicted(time.Second) || !evicted(normal.PathLost) {
		t.Fatalf("a node that cannot open the volume is evicted at once or never, want it evicted after %v", normal.PathLost)
	}
	opened := at(d, 1)
	v := opened.Volumes["Volume1"]
	v.State, v.Reason = PathLost, "path-lost"
	opened.Volumes["Volume1"] = v
	reports(opened)
	if evicted(time.Hour) {
		t.Fatal("a node that has opened the volume since, and lost its path then, is evicted")
	}
}
