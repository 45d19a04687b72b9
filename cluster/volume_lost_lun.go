package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/mutant"
)

// A LUN may be unavailable while an array is repaired, or permanently. No node can remove a lost node's key
// from it, and no node can write to it. So fencing on that LUN stays incomplete, and only what needs the LUN
// waits: groups on other volumes restart, the node can return or be evicted, and the volume can be removed.
//
// The volume then has a LeftKey for each key that must still be removed. When the LUN is back, a node that
// reaches it removes the key. Alternatively the key's owner reopens the volume, and first aborts its own
// writes that are still in flight.

// lostFormat is the first database format with the rules for lost LUNs.
const lostFormat = 9

// Abandoned is the state, in the database, of a volume on a node that has closed it for removal
// without access to its LUN: the key of the node may still be there.
const Abandoned = "abandoned"

// LostToAll reports whether no node that is up reaches the LUN of a volume, by their reports, and
// the database has the format for these rules.
func LostToAll(s *pb.State, v *pb.Volume) bool {
	return FormatOf(s) >= lostFormat && NobodyReaches(s, v) && !mutant.On("lost LUN waited for")
}

// NobodyReaches reports whether no node that is up reaches the LUN of a volume.
func NobodyReaches(s *pb.State, v *pb.Volume) bool {
	if v.GetDisk() == "" {
		return false
	}
	for id, n := range s.Nodes {
		if n.State != pb.NodeState_NODE_STATE_UP {
			continue
		}
		if st := v.Status[id]; st.GetNodeEpoch() != n.Epoch || st.State != PathLost && st.State != Abandoned {
			return false
		}
	}
	return true
}

// FencedWhereReached reports whether a node that is down is fenced on all LUNs except those that no
// node reaches. without are the volumes on those.
func FencedWhereReached(s *pb.State, n *pb.Node) (fenced bool, without []string) {
	if n.State != pb.NodeState_NODE_STATE_DOWN || !fencedWhereReached(s, n) {
		return false, nil
	}
	for _, disk := range n.Fence.Disks {
		if v := volumeOn(s, disk); v != nil && !CannotWriteTo(n.Fence, disk) {
			without = append(without, v.Name)
		}
	}
	return true, without
}

// fencedWhereReached reports whether a node that is down is fenced on all LUNs except those that no
// node reaches.
func fencedWhereReached(s *pb.State, n *pb.Node) bool {
	if n.Fence.DoneMs != 0 {
		return true
	}
	if FormatOf(s) < lostFormat || !DoesNotAnswer(n.Fence) {
		return false
	}
	return !slices.ContainsFunc(n.Fence.Disks, func(disk string) bool {
		v := volumeOn(s, disk)
		return v != nil && !CannotWriteTo(n.Fence, disk) && !LostToAll(s, v)
	})
}

// volumeOn returns the volume on a disk, or nil.
func volumeOn(s *pb.State, disk string) *pb.Volume {
	for _, v := range s.Volumes {
		if v.Disk == disk {
			return v
		}
	}
	return nil
}

// leaveKeys records the volumes on which a node is not fenced, when it comes back or is evicted.
func (d *Database) leaveKeys(n *pb.Node) {
	if n.Fence.DoneMs != 0 {
		return
	}
	for _, disk := range n.Fence.Disks {
		if v := volumeOn(d.s, disk); v != nil && !CannotWriteTo(n.Fence, disk) {
			v.LeftKeys = append(v.LeftKeys, &pb.LeftKey{Node: n.Id, Epoch: n.Fence.Epoch})
		}
	}
}

// leftKey reports whether an earlier key of a node may still be on the LUN of a volume.
func leftKey(v *pb.Volume, node uint64) bool {
	return slices.ContainsFunc(v.GetLeftKeys(), func(k *pb.LeftKey) bool { return k.Node == node })
}

// keyRemoved records that a left key was removed. It returns false if the proof is not about a left
// key.
func (d *Database) keyRemoved(c *pb.Command, k *pb.FenceProof) bool {
	if k.Proof.GetKind() != pb.ProofKind_PROOF_KIND_KEYS_REMOVED {
		return false
	}
	v := volumeOn(d.s, k.Proof.Disk)
	is := func(left *pb.LeftKey) bool { return left.Node == k.Node && left.Epoch == k.Epoch }
	if !slices.ContainsFunc(v.GetLeftKeys(), is) {
		return false
	}
	v.LeftKeys = slices.DeleteFunc(v.LeftKeys, is)
	d.event(c, v.Name, catalog.KeyRemoved.With(d.nodeName(k.Node), v.Name))
	return true
}

// recordOpened records that a node uses a volume at its current epoch. Before it opened the LUN, it ended
// its own writes that were still in flight.
func recordOpened(v *pb.Volume, n *pb.Node) {
	if st := v.Status[n.Id].GetState(); len(v.LeftKeys) > 0 && (st == "direct" || st == "paused") {
		v.LeftKeys = slices.DeleteFunc(v.LeftKeys, func(k *pb.LeftKey) bool { return k.Node == n.Id })
	}
}

// leftKeys returns the left keys that this node must remove, if it is the volume's remover. A node that is up
// removes its own key when it opens the volume.
func leftKeys(s *pb.State, l Local, v *pb.Volume) []Action {
	if len(v.LeftKeys) == 0 || remover(s, v) != l.Node {
		return nil
	}
	for _, k := range v.LeftKeys {
		n, st := s.Nodes[k.Node], v.Status[k.Node]
		if n.GetState() != pb.NodeState_NODE_STATE_UP || st.GetNodeEpoch() == n.Epoch && st.State == PathLost {
			return []Action{FenceDisk{
				Volume: v.Name, Disk: v.Disk, Node: k.Node, Epoch: k.Epoch, VictimKey: Key(KeyTag(s.Cluster.Id), k.Node, k.Epoch),
				Revoke: FormatOf(s) >= OutageFormat,
			}}
		}
	}
	return nil
}

// remover returns the node that removes keys from a volume's LUN: its coordinator, or else the first node that reaches
// the LUN. It returns 0 if no node can.
func remover(s *pb.State, v *pb.Volume) uint64 {
	can := func(id uint64) bool {
		n, st := s.Nodes[id], v.Status[id]
		return Responds(n) && !n.Unmonitored && st.GetNodeEpoch() == n.Epoch && hasPath(st)
	}
	if can(v.Coordinator) {
		return v.Coordinator
	}
	best := uint64(0)
	for id := range s.Nodes {
		if can(id) && (best == 0 || id < best) {
			best = id
		}
	}
	return best
}

// forgetDisk removes the disk of a removed volume from the disks on which nodes must be fenced.
func (d *Database) forgetDisk(c *pb.Command, disk string) {
	if FormatOf(d.s) < lostFormat || disk == "" {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		n := d.s.Nodes[id]
		if n.State != pb.NodeState_NODE_STATE_DOWN || n.Fence.DoneMs != 0 || !slices.Contains(n.Fence.Disks, disk) {
			continue
		}
		n.Fence.Disks = slices.DeleteFunc(n.Fence.Disks, func(other string) bool { return other == disk })
		d.settleFence(c, n)
	}
}

// lunLost reports whether a volume does not prevent the eviction of a node that is down, because
// its LUN is lost: other nodes take over when the LUN is back and the key was removed.
func (d *Database) lunLost(node uint64, volume string) bool {
	return d.s.Nodes[node].GetState() == pb.NodeState_NODE_STATE_DOWN && LostToAll(d.s, d.s.Volumes[volume])
}

// lostForGood reports whether a VM ended with its node and no other node can take it over and
// report it off, because no node reaches one of its LUNs. On its other LUNs the node must be fenced.
func lostForGood(s *pb.State, g *pb.Group) bool {
	n := s.Nodes[g.Owner]
	mayWrite := func(name string) bool {
		return !LostToAll(s, s.Volumes[name]) && !ownerStoppedOn(s, g, s.Volumes[name])
	}
	return n.GetState() != pb.NodeState_NODE_STATE_UP && (n == nil || DoesNotAnswer(n.Fence)) && onLostLUN(s, g) &&
		volumeWhere(g, mayWrite) == ""
}

// reportUnreached reports that a volume is not open on this node because its LUN does not respond.
func reportUnreached(me *pb.Node, l Local, v *pb.Volume) []Action {
	why, lost := l.Unreached[v.Name]
	if st := v.Status[l.Node]; !lost || st.GetState() == PathLost && st.Reason == why && st.NodeEpoch == me.Epoch && st.Unopened {
		return nil
	}
	return []Action{Report{What: "volume/" + v.Name, Command: &pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: &pb.VolumeReport{
		Name: v.Name, Node: l.Node, NodeEpoch: me.Epoch, Status: &pb.VolumeStatus{State: PathLost, Reason: why, Unopened: true},
	}}}}}
}

// SaidStopped reports whether the database already records that a node stopped, except for writes to the
// given disks that may still be in flight.
func SaidStopped(s *pb.State, node uint64, unsettled []string) bool {
	n := s.Nodes[node]
	return n.GetState() == pb.NodeState_NODE_STATE_DOWN && DoesNotAnswer(n.Fence) &&
		!slices.ContainsFunc(n.Fence.Disks, func(disk string) bool {
			return !slices.Contains(unsettled, disk) && !CannotWriteTo(n.Fence, disk)
		})
}
