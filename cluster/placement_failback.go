package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// Times of failback, by the clock of the leader.
const (
	// failbackQuiet is how long a node must have been up before groups go back to it.
	failbackQuiet = time.Minute
	// failbackPause is the delay after a failed failback before the next attempt.
	failbackPause = 5 * time.Minute
)

// failsBack reports whether a group must go back to the node on which it ran before it failed over.
func failsBack(g *pb.Group) bool {
	return g.Away != 0 && g.Policy.GetFailback() != pb.Failback_FAILBACK_NEVER
}

// FailbackOpen reports whether a policy allows a failback at this time.
func FailbackOpen(p *pb.GroupPolicy, at time.Time) bool {
	switch p.GetFailback() {
	case pb.Failback_FAILBACK_AT_ONCE:
		return true
	case pb.Failback_FAILBACK_WINDOW:
		return within24(uint32(at.UTC().Hour()), p.FailbackFrom, p.FailbackUntil)
	}
	return false
}

// within24 reports whether an hour of the day is between from and until. If until is less than from, the
// range spans midnight.
func within24(hour, from, until uint32) bool {
	if from < until {
		return from <= hour && hour < until
	}
	return hour >= from || hour < until
}

// failbackTargets returns the nodes to which a group can fail back, best first: the nodes that its policy
// prefers to the current owner or, without preferred nodes, the previous owner.
func failbackTargets(g *pb.Group) []uint64 {
	preferred := g.Policy.GetPreferred()
	if len(preferred) == 0 {
		return []uint64{g.Away}
	}
	if i := slices.Index(preferred, g.Owner); i >= 0 {
		return preferred[:i]
	}
	return preferred
}

// sentBack is the time and the source of the last failback of a group.
type sentBack struct {
	at   time.Time
	from uint64
}

// pauses reports whether a group still waits after a failback that did not succeed.
func (b sentBack) pauses(in Input, g *pb.Group) bool {
	return b.from == g.Owner && in.Now.Sub(b.at) < failbackPause
}

// failback moves groups back live after a failover, when the node has been up for a while and has
// capacity, and the group has not failed there recently.
func (c *Controller) failback(in Input) []*pb.Command {
	var out []*pb.Command
	var p *planner
	for _, g := range in.Holdings.failingBack(in.State) {
		if len(out) == maxAssigned {
			break
		}
		if !runsIdle(in.State, g) || !FailbackOpen(g.Policy, time.UnixMilli(in.WallMS)) || c.failbacks[g.Name].pauses(in, g) {
			continue
		}
		if p == nil {
			p = newPlanner(in.State, in.Holdings, in.WallMS)
		}
		if rule, _ := p.with.apartFromRule(g); rule != "" {
			continue
		}
		for _, id := range failbackTargets(g) {
			if n := in.State.Nodes[id]; n == nil || !accepting(n) || quarantined(n) || c.upFor(in, n) < failbackQuiet || p.with.failedAt(g, id) ||
				!p.tryReserve(g, id) {
				continue
			}
			c.failbacks[g.Name] = sentBack{in.Now, g.Owner}
			out = append(out, &pb.Command{
				Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: g.Name, To: id, Failback: true}},
			})
			break
		}
	}
	return out
}

// tryReserve reports whether a node can take a running VM, and if so reserves the capacity.
func (p *planner) tryReserve(g *pb.Group, node uint64) bool {
	set := slices.DeleteFunc(slices.Clone(p.nodes), func(c resources.Candidate) bool { return c.ID != node })
	if len(set) == 0 {
		return false
	}
	if set[0].Unfit == "" {
		set[0].SetUnfit(p.unfit(g, node, LeaveLive))
	}
	p.with.addFollowers(p.with.relations(g.Name), g, &set[0])
	to := resources.Place(needOf(g), set)
	if to.Node != 0 {
		p.with.now[g.Name] = node
		p.take(node, needOf(g))
	}
	return to.Node != 0
}

// runsIdle reports whether a VM runs and no operation on it is in progress.
func runsIdle(s *pb.State, g *pb.Group) bool {
	return g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE && g.Status.Epoch == g.Epoch &&
		g.Migration == nil && g.Saving == nil && g.Saved == nil && !CaptureOpen(g) && activeStorageMove(g) == nil && !filling(g) &&
		!hasAttachment(s, g) && s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP
}

// upFor returns how long a node has been up, as this leader observed it.
func (c *Controller) upFor(in Input, n *pb.Node) time.Duration {
	seen := c.up[n.Id]
	if seen.epoch != n.Epoch {
		return 0
	}
	if seen.since.IsZero() {
		return in.Now.Sub(in.LeaderSince)
	}
	return in.Now.Sub(seen.since)
}
