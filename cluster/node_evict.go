package cluster

import (
	"maps"
	"math"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// Leases, locks and open files of a node at the coordinator of a volume end when it is proved that
// the node can no longer write there. Nothing else would release them.

// evictedFrom returns the nodes that can certainly no longer write to a volume: those that are down
// and fenced there, and those that were removed from the cluster.
func evictedFrom(s *pb.State, v *pb.Volume) []uint64 {
	var out []uint64
	for id := uint64(1); id < s.NextNode; id++ {
		n := s.Nodes[id]
		if !leftKey(v, id) && (n == nil || n.State == pb.NodeState_NODE_STATE_DOWN && CannotWriteTo(n.Fence, v.Disk)) {
			out = append(out, id)
		}
	}
	return out
}

// evictions has the coordinator on this node drop the leases, locks and open files of nodes that
// were fenced since it started.
func evictions(s *pb.State, v *pb.Volume, have LocalVolume) []Action {
	a := Coordinate{Volume: v.Name, Epoch: v.Epoch, Until: map[uint64]uint64{}}
	fenced := evictedFrom(s, v)
	for _, id := range slices.Sorted(maps.Keys(have.Holders)) {
		until, over := heldUntil(s, v, id)
		if at := have.Holders[id]; over && at <= until && (at != 0 || s.Nodes[id] == nil || unopened(s, v, id, have)) {
			a.Evicted, a.Until[id] = append(a.Evicted, id), until
		}
	}
	// If a node did not report the epoch at which it connected, it is evicted only when others wait
	// for it.
	for _, id := range fenced {
		if _, owes := have.Owing[id]; a.Until[id] == 0 && (owes || have.State == "paused" && s.Nodes[id] != nil) {
			a.Evicted = append(a.Evicted, id)
			a.Until[id], _ = heldUntil(s, v, id)
		}
	}
	if len(a.Evicted) == 0 {
		return nil
	}
	return []Action{a}
}

// unopened reports whether a node that is up and blocks others no longer uses its leases and locks: it has no
// path to the LUN, and has not opened the volume at its current epoch, although it has had time to report
// that.
func unopened(s *pb.State, v *pb.Volume, node uint64, have LocalVolume) bool {
	st := v.Status[node]
	return st.GetUnopened() && st.NodeEpoch == s.Nodes[node].Epoch && have.Owing[node] >= longestProfile(s).PathLost
}

// heldUntil returns the last epoch of a node whose writes can no longer reach a volume; over is
// false if there is none.
func heldUntil(s *pb.State, v *pb.Volume, node uint64) (epoch uint64, over bool) {
	n := s.Nodes[node]
	switch {
	case leftKey(v, node):
		return 0, false
	case n == nil:
		return math.MaxUint64, node < s.NextNode
	case n.State == pb.NodeState_NODE_STATE_UP:
		return n.Epoch - 1, n.Epoch > 1
	}
	return n.Fence.Epoch, CannotWriteTo(n.Fence, v.Disk)
}
