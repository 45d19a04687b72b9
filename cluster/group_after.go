package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// maxAfter is the highest number of groups that one group can start after.
	maxAfter = 64
	// maxAfterDelay is the longest delay between the start of those groups and the start of the dependent
	// group.
	maxAfterDelay = time.Hour
)

// startsAfter returns which group must run before this one starts, or an empty string. A group does
// not wait for one that is off, that failed to start and cannot move to another node, or that is on
// a LUN which no node reaches.
func startsAfter(s *pb.State, g *pb.Group) message.Text {
	for _, name := range g.Policy.GetAfter() {
		if o := s.Groups[name]; o.GetDesire() == pb.Desire_DESIRE_STARTED && o.Restarts <= maxRestarts && !runs(s, o) &&
			!onLostLUN(s, o) {
			return catalog.StartsAfterOther.With(name)
		}
	}
	return message.Text{}
}

// runs reports whether a group is online on its owner.
func runs(s *pb.State, g *pb.Group) bool {
	st := g.Status
	return st.GetState() == pb.GroupState_GROUP_STATE_ONLINE && st.Epoch == g.Epoch &&
		s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP
}

// inStartDelay reports whether a group's delay after the start of its predecessors is still running. Their
// start times come from their owners' clocks, so a wait longer than the delay indicates clock skew and is
// ignored.
func inStartDelay(s *pb.State, l Local, g *pb.Group) bool {
	delay := g.Policy.GetAfterDelayMs()
	return delay > 0 && slices.ContainsFunc(g.Policy.GetAfter(), func(name string) bool {
		o := s.Groups[name]
		left := o.GetStatus().GetAtMs() + delay - l.WallMS
		return o != nil && runs(s, o) && left > 0 && left <= delay
	})
}

// checkAfter validates the list of groups that start before this one.
func (d *Database) checkAfter(g *pb.Group, p *pb.GroupPolicy) error {
	switch {
	case len(p.After) > maxAfter:
		return catalog.TooManyPredecessors.Err(g.Name, maxAfter, len(p.After))
	case p.AfterDelayMs < 0 || p.AfterDelayMs > maxAfterDelay.Milliseconds():
		return catalog.StartDelayTooLong.Err(maxAfterDelay, time.Duration(p.AfterDelayMs)*time.Millisecond)
	case p.AfterDelayMs > 0 && len(p.After) == 0:
		return catalog.DelayWithoutPredecessor.Err(g.Name)
	}
	for _, name := range p.After {
		switch o := d.s.Groups[name]; {
		case o == nil:
			return catalog.NoSuchPredecessor.Err(name)
		case o.Type == TypeCluster:
			return catalog.PredecessorIsCluster.Err(name)
		case name == g.Name:
			return catalog.StartsAfterItself.Err(name)
		case d.waitsFor(o, g.Name, map[string]bool{}):
			return catalog.StartOrderCycle.Err(name, g.Name)
		}
	}
	return nil
}

// waitsFor reports whether a group starts after another, directly or through others.
func (d *Database) waitsFor(g *pb.Group, other string, seen map[string]bool) bool {
	if seen[g.GetName()] {
		return false
	}
	seen[g.GetName()] = true
	return slices.ContainsFunc(g.GetPolicy().GetAfter(), func(name string) bool {
		return name == other || d.waitsFor(d.s.Groups[name], other, seen)
	})
}

// forgetAfter removes a deleted group from the lists of groups to start after.
func (d *Database) forgetAfter(name string) {
	for _, g := range d.s.Groups {
		if i := slices.Index(g.GetPolicy().GetAfter(), name); i >= 0 {
			g.Policy.After = slices.Delete(g.Policy.After, i, i+1)
			if len(g.Policy.After) == 0 {
				g.Policy.AfterDelayMs = 0
			}
		}
	}
}
