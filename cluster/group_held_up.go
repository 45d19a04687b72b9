package cluster

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// A node that is alive and renews its lease may still not respond to a volume's coordinator, because its
// client hangs or only the path between the two is cut. All nodes that need its leases and locks then wait.
// The coordinator measures that wait while the LUN and the coordinator itself are healthy, and reports nodes
// that exceed the limit. The leader declares such a node dead and fences it, which is the only proof that it
// no longer uses its leases and locks. A node that is fenced on one volume kills all its VMs, so the
// whole node goes down.

// nodesBlocking returns the nodes that have blocked a volume for too long, if this node coordinates
// it.
func nodesBlocking(s *pb.State, v *pb.Volume, l Local, have LocalVolume) []*pb.HeldUp {
	if !have.Coordinating || v.Coordinator != l.Node {
		return nil
	}
	limit := longestProfile(s).HeldUp()
	var out []*pb.HeldUp
	for _, id := range slices.Sorted(maps.Keys(have.Owing)) {
		if n := s.Nodes[id]; n.GetState() == pb.NodeState_NODE_STATE_UP && have.Owing[id] >= limit && owesAtEpoch(v, n, have.Holders[id]) {
			out = append(out, &pb.HeldUp{Node: id, NodeEpoch: n.Epoch})
		}
	}
	return out
}

// owesAtEpoch reports whether a node's overdue response belongs to its current epoch. A node that was fenced
// and is up again is not blamed for earlier leases, which the coordinator drops (see evictions). connected is
// the epoch at which the node connected to the coordinator, or 0 if the coordinator still waits for it after
// a takeover: then the node must have opened the volume at its current epoch.
func owesAtEpoch(v *pb.Volume, n *pb.Node, connected uint64) bool {
	if connected == 0 {
		connected = v.Status[n.Id].GetNodeEpoch()
	}
	return connected == n.Epoch
}

// longestProfile returns the longest timings that any node may still use.
func longestProfile(s *pb.State) Profile {
	p, err := ProfileOf(s)
	if err != nil {
		p = profiles[0]
	}
	return TimingsOf(s, p).Long
}

func sameHeldUp(a, b []*pb.HeldUp) bool {
	return slices.EqualFunc(a, b, func(x, y *pb.HeldUp) bool { return proto.Equal(x, y) })
}

// blocksVolume returns a reason if a node blocks a volume. If a coordinator gets no answers from
// most of several other nodes, the coordinator is the one that blocks it.
func (c *Controller) blocksVolume(in Input, n *pb.Node) message.Text {
	var accused []string // volumes that some node blocks: few, if any
	for name, v := range in.State.Volumes {
		if len(v.Status[v.Coordinator].GetHeldUp()) > 0 {
			accused = append(accused, name)
		}
	}
	slices.Sort(accused)
	for _, name := range accused {
		v := in.State.Volumes[name]
		at := in.State.Nodes[v.Coordinator]
		st := v.Status[v.Coordinator]
		if at.GetState() != pb.NodeState_NODE_STATE_UP || st.GetNodeEpoch() != at.Epoch || st.State == PathLost || wantsClosed(v) {
			continue
		}
		silent := 0
		others := 0
		itself := false
		holds := func(n *pb.Node) bool {
			return slices.ContainsFunc(st.HeldUp, func(h *pb.HeldUp) bool { return h.Node == n.Id && h.NodeEpoch == n.Epoch })
		}
		for id, other := range in.State.Nodes {
			if id == at.Id || other.State != pb.NodeState_NODE_STATE_UP {
				continue
			}
			others++
			if holds(other) {
				silent++
				itself = itself || id == n.Id
			}
		}
		limit := c.profile.HeldUp().Seconds()
		switch blame := silent >= 2 && 2*silent > others; {
		case n.Id == at.Id && holds(at):
			return catalog.CoordinatorStuck.With(at.Name, name, fmt.Sprintf("%g", limit))
		case blame && n.Id == at.Id:
			return catalog.CoordinatorIsolated.With(at.Name, name, silent, others, fmt.Sprintf("%g", limit))
		case !blame && itself && v.Status[n.Id].GetState() != PathLost:
			return catalog.NodeBlocksVolume.With(n.Name, name, at.Name, fmt.Sprintf("%g", limit))
		}
	}
	return message.Text{}
}
