package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// Groups with a strict affinity rule run on the same node, or wait. That node is the rule's node: the one to
// which a group of the rule was last assigned or moved. The order of commands makes it unique, so groups
// never chase each other. A group on that node may move to another node on which all of them can run, and the
// rule's node changes with it. The leader's controller moves the others after it has arrived.

// followPause is the delay before a failed migration to a rule's node is retried.
const followPause = 30 * time.Second

// together reports whether a rule requires its groups to run on the same node.
func together(a *pb.Affinity) bool {
	return a.Hard && a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER
}

// currentNode returns the node that a group is on, or moving to.
func (p placing) currentNode(g *pb.Group) uint64 {
	if to := p.now[g.Name]; to != 0 {
		return to
	}
	if m := g.Migration; m != nil && !m.Cancel {
		return m.To
	}
	return cmp.Or(g.Saving.GetTo(), g.Saved.GetTo(), g.Owner)
}

// stays reports whether a group can stay on its current node.
func (p placing) stays(g *pb.Group) bool {
	if p.now[g.Name] != 0 {
		return true
	}
	at := p.currentNode(g)
	failed := at == g.Owner && g.Restarts >= maxRestarts && g.Status.GetState() == pb.GroupState_GROUP_STATE_FAILED
	return !failed && accepting(p.s.Nodes[at]) && !slices.Contains(p.gone, at) && notPossible(g, at).IsZero() &&
		(!startPending(g) || p.barsApart(g).IsZero())
}

// ruleNode returns the node on which the groups of a rule must run; 0: there is none yet.
func (p placing) ruleNode(a *pb.Affinity) uint64 {
	var last, runs, starts uint64
	for _, name := range a.Groups {
		g := p.s.Groups[name]
		if g.GetDesire() != pb.Desire_DESIRE_STARTED {
			continue
		}
		if to := p.now[name]; to != 0 {
			return to
		}
		if !p.stays(g) {
			continue
		}
		switch at := p.currentNode(g); {
		case at == a.Node:
			last = at
		case startPending(g):
			starts = cmp.Or(starts, at)
		default:
			runs = cmp.Or(runs, at)
		}
	}
	return cmp.Or(last, runs, starts)
}

// requiredNode returns the node on which the other groups of a rule keep a group; 0: they follow it
// to any node.
func (p placing) requiredNode(r relation, g *pb.Group) uint64 {
	seat := p.ruleNode(r.rule)
	if seat == 0 || p.currentNode(g) != seat {
		return seat
	}
	if g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE && g.Status.Epoch == g.Epoch {
		return 0
	}
	for _, other := range r.others {
		if other.Desire == pb.Desire_DESIRE_STARTED && p.currentNode(other) == seat && p.stays(other) {
			return seat
		}
	}
	return 0
}

// followers returns the groups that would have to follow a group to a node.
func (p placing) followers(r relation, node uint64) []*pb.Group {
	return slices.DeleteFunc(slices.Clone(r.others), func(g *pb.Group) bool {
		return g.Desire != pb.Desire_DESIRE_STARTED || p.currentNode(g) == node
	})
}

// barsTogether returns why a rule keeps a group off a node, or an empty string: the others are on
// another node, or could not follow.
func (p placing) barsTogether(r relation, g *pb.Group, node uint64) message.Text {
	switch at := p.requiredNode(r, g); {
	case at == node:
		return message.Text{}
	case at != 0:
		return catalog.RuleKeepsWithOthers.With(r.rule.Name, message.ListOf(p.othersOn(r, at), ", "), nodeNamed(p.s, at))
	}
	for _, other := range p.followers(r, node) {
		if why := p.cannotFollow(other, node); !why.IsZero() {
			return catalog.CompanionCannotRunThere.With(r.rule.Name, other.Name, why)
		}
	}
	return message.Text{}
}

// othersOn returns the names of the other groups that are on a node, or moving there.
func (p placing) othersOn(r relation, node uint64) (out []string) {
	for _, other := range r.others {
		if p.at(other, node) {
			out = append(out, other.Name)
		}
	}
	return out
}

// cannotFollow returns why a group cannot follow another to a node, regardless of capacity, or an empty
// string.
func (p placing) cannotFollow(g *pb.Group, node uint64) message.Text {
	if why := notPossible(g, node); !why.IsZero() {
		return why
	}
	for _, r := range p.relations(g.Name) {
		if why := p.barsBeside(r, node); !why.IsZero() {
			return why
		}
	}
	if volume := volumeWhere(g, func(name string) bool {
		st := p.s.Volumes[name].GetStatus()[node].GetState()
		return st != "direct" && st != "redirected" && st != "paused"
	}); volume != "" {
		return catalog.DoesNotReachVolume.With(volume)
	}
	if why := unreachedLUN(p.s, g, node); !why.IsZero() {
		return why
	}
	if !runsIdle(p.s, g) {
		return message.Text{}
	}
	n := p.s.Nodes[node]
	return cmp.Or(message.Plain(cannotRun(g, n, FormatOf(p.s))), DevicesLacking(p.s, g, n), UplinkLostByMove(p.s, g, n))
}

// addFollowers reserves capacity on a node for the groups that would follow a group there.
func (p placing) addFollowers(rules []relation, g *pb.Group, c *resources.Candidate) {
	for _, r := range rules {
		if !together(r.rule) || p.requiredNode(r, g) != 0 {
			continue
		}
		for _, other := range p.followers(r, c.ID) {
			c.Take(needOf(other))
			c.With = append(c.With, other.Name)
		}
	}
}

// apartFromRule returns the rule and its node if a group is not on the node of a rule to run
// together.
func (p placing) apartFromRule(g *pb.Group) (rule string, seat uint64) {
	for _, r := range p.relations(g.Name) {
		if !together(r.rule) || g.Desire != pb.Desire_DESIRE_STARTED {
			continue
		}
		if at := p.ruleNode(r.rule); at != 0 && at != p.currentNode(g) {
			return r.rule.Name, at
		}
	}
	return "", 0
}

// waitsForMove returns the group that must arrive on a node before this one follows, or an empty
// string. The first group must have arrived, because its move may fail.
func (p placing) waitsForMove(g *pb.Group, node uint64) (first string) {
	for _, r := range p.relations(g.Name) {
		if !together(r.rule) {
			continue
		}
		for _, other := range r.others {
			switch {
			case other.Desire != pb.Desire_DESIRE_STARTED:
			case other.Owner == node:
				return ""
			case first == "" && p.at(other, node):
				first = other.Name
			}
		}
	}
	return first
}

// sortedRules returns the names of all rules, sorted.
func sortedRules(s *pb.State) []string { return slices.Sorted(maps.Keys(s.Affinities)) }

// followRules migrates running VMs to the node of their affinity rule. VMs that are off are placed there when
// they start, and VMs on a node that is being drained are moved by the drain.
func (c *Controller) followRules(in Input) []*pb.Command {
	var out []*pb.Command
	var p *planner
	for _, name := range sortedRules(in.State) {
		a := in.State.Affinities[name]
		if !together(a) {
			continue
		}
		with := placing{s: in.State}
		seat := with.ruleNode(a)
		for _, member := range a.Groups {
			g := in.State.Groups[member]
			if seat == 0 || g == nil || with.currentNode(g) == seat || !runsIdle(in.State, g) || draining(in.State.Nodes[g.Owner]) ||
				len(out) == maxAssigned {
				continue
			}
			if last := c.follows[member]; last.from == g.Owner && in.Now.Sub(last.at) < followPause {
				continue
			}
			if p == nil {
				p = newPlanner(in.State, in.Holdings, in.WallMS).toleratingLostUplinks()
			}
			if p.with.waitsForMove(g, seat) != "" || !p.tryReserve(g, seat) {
				continue
			}
			c.follows[member] = sentBack{in.Now, g.Owner}
			out = append(out, &pb.Command{
				Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: member, To: seat, Follow: name}},
			})
		}
	}
	return out
}
