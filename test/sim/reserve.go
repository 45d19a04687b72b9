package sim

import (
	"fmt"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// In a memory-constrained cluster all VMs have the same size and may run on every node, so simple counting
// decides whether a node loss can be absorbed.

// machineMemory is the memory that a VM needs, in MiB.
const machineMemory = 512

// isShort reports whether the cluster has little memory and keeps a failover reserve.
func (w *world) isShort() bool { return w.opt.Theme == "reserve" }

// memory returns the memory size of a new node, in MiB.
func (w *world) memory() uint64 {
	if w.isShort() || w.triesVerdict() {
		return machineMemory*uint64(2+w.e.rand.IntN(5)) + machineMemory/2
	}
	return 64 << 10
}

// reserveCheck verifies that no VM start uses up the capacity that is reserved for node losses, and that the
// VMs of lost nodes fit on the remaining nodes.
type reserveCheck struct {
	w    *world
	last map[uint64]reserved // by incarnation: after the latest command
}

// reserved is a snapshot of the cluster's capacity.
type reserved struct {
	up     map[uint64]capacity
	wanted int // VMs that should be running
	lost   int // those of them whose node is down
	// spare is the number of further node losses that can be absorbed, based on the last time when all VMs
	// had a node. A negative value means no guarantee.
	spare int
}

// capacity is the number of VMs that fit on a node, and the number that should run there.
type capacity struct{ has, runs int }

func (c *reserveCheck) applied(incarnation uint64, s *pb.State, cmd *pb.Command) {
	if !c.w.isShort() {
		return
	}
	was, now := c.last[incarnation], reservedIn(s)
	set := s.Cluster.GetPlacement()
	grows := now.wanted > was.wanted
	switch {
	case !c.reached(s):
		now.spare = -1 // placement does not depend on capacity alone
	case now.lost == 0:
		now.spare = -1
		if n := int(set.GetReserve()); n < len(now.up) && now.carries(n) {
			now.spare = n
		}
	default:
		now.spare = max(was.spare-max(len(was.up)-len(now.up), 0), -1)
		if grows && !set.GetRefuse() {
			now.spare = -1
		}
	}
	c.last[incarnation] = now
	if now.spare >= 0 && !now.carries(0) {
		c.w.fail("reserve", "%d VMs have lost their nodes and do not fit on the others, although capacity was reserved: %+v", now.lost, now.up)
	}
	k := cmd.GetGroupDesire()
	if grows && set.GetRefuse() && c.reached(s) {
		if n := int(set.Reserve); n < len(now.up) && !now.carries(n) {
			c.w.fail("reserve", "%s was admitted, but no capacity is left for the loss of %d nodes: %+v", k.GetName(), n, now.up)
		}
		c.w.done.Admitted++
	}
}

// reached reports whether each node that is up reaches all volumes.
func (c *reserveCheck) reached(s *pb.State) bool {
	for _, cand := range cluster.Candidates(s) {
		if cand.Up && len(cand.Volumes) < len(s.Volumes) {
			return false
		}
	}
	return true
}

func reservedIn(s *pb.State) reserved {
	r := reserved{up: map[uint64]capacity{}}
	for id, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP {
			r.up[id] = capacity{has: int(n.Facts.GetMemoryMib() / machineMemory)}
		}
	}
	for _, g := range s.Groups {
		if g.Type == cluster.TypeCluster || g.Desire != pb.Desire_DESIRE_STARTED {
			continue
		}
		r.wanted++
		if at, up := r.up[g.Owner]; up {
			at.runs++
			r.up[g.Owner] = at
		} else {
			r.lost++
		}
	}
	return r
}

// carries reports whether all VMs would still fit after the loss of any n more nodes.
func (r reserved) carries(n int) bool {
	if n == 0 {
		free := 0
		for _, at := range r.up {
			free += max(at.has-at.runs, 0)
		}
		return r.lost <= free
	}
	for id := range r.up {
		less := reserved{up: map[uint64]capacity{}, lost: r.lost + r.up[id].runs}
		for other, at := range r.up {
			if other != id {
				less.up[other] = at
			}
		}
		if !less.carries(n - 1) {
			return false
		}
	}
	return true
}

// told returns a description if, after settling, the cluster's reported capacity shortage disagrees with the
// actual capacity.
func (c *reserveCheck) told(s *pb.State) string {
	n := int(s.Cluster.GetPlacement().GetReserve())
	now := reservedIn(s)
	if !c.w.isShort() || n == 0 || n >= len(now.up) || now.carries(n) == (len(s.Cluster.Shortages) == 0) {
		return ""
	}
	return fmt.Sprintf("capacity for the loss of %d nodes: computed %v, but the reported shortages are %v: %+v",
		n, now.carries(n), s.Cluster.Shortages, now.up)
}

// reserve configures the capacity reserve for node losses.
func (a *admin) reserve(c *clusterd) {
	p := &pb.PlacementSettings{Reserve: uint32(1 + a.w.e.rand.IntN(2)), Refuse: !a.w.e.chance(4)}
	a.proposeAndLog(c, fmt.Sprintf("has room kept for the loss of %d nodes, starts refused: %v", p.Reserve, p.Refuse), reserveSet(p))
}

func reserveSet(p *pb.PlacementSettings) *pb.Command {
	return &pb.Command{Kind: &pb.Command_PlacementSet{PlacementSet: &pb.PlacementSet{Settings: p, Fields: []string{"reserve", "refuse"}}}}
}
