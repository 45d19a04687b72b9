package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
	"quorate/resources"
)

// Defaults and limits of policies.
const (
	// FailoverPeriod is the default period in which failovers of a failed group are counted.
	FailoverPeriod = 6 * time.Hour
	// maxFailoverPeriod is the longest that can be set.
	maxFailoverPeriod = 30 * 24 * time.Hour
	// maxFailovers is the highest limit that can be set, and the number of failovers that are
	// remembered.
	maxFailovers = 100
)

// placing is a state plus the placements that were decided but are not yet committed.
type placing struct {
	s *pb.State
	// now has the nodes of groups that were just placed.
	now map[string]uint64
	// gone are the nodes that are treated as lost. Their groups have no node, unless they are in now.
	gone []uint64
	// rules has the rules of all groups; if nil, they are looked up for each group.
	rules map[string][]relation
	// wallMS is the wall clock, in ms since 1970.
	wallMS int64
}

// at reports whether a group runs on a node, should run there, or is migrating there. It is false for a
// stopped group.
func (p placing) at(g *pb.Group, node uint64) bool {
	if to := p.now[g.GetName()]; to != 0 {
		return to == node
	}
	switch {
	case g == nil || isStopped(g) && g.Saving == nil:
		return false
	case g.Migration.GetTo() == node, g.Saving.GetTo() == node, g.Saved.GetTo() == node:
		return true
	}
	return g.Owner == node && !slices.Contains(p.gone, node)
}

// relations returns the rules of a group.
func (p placing) relations(name string) []relation {
	if p.rules != nil {
		return p.rules[name]
	}
	return relationsOf(p.s, name)
}

// relation is a rule of a group, with the other groups in it.
type relation struct {
	rule   *pb.Affinity
	others []*pb.Group
}

// relationsOf returns the rules of a group, sorted by name.
func relationsOf(s *pb.State, name string) []relation {
	var out []relation
	for _, a := range s.Affinities {
		if _, is := slices.BinarySearch(a.Groups, name); !is {
			continue
		}
		r := relation{rule: a}
		for _, other := range a.Groups {
			if g := s.Groups[other]; other != name && g != nil {
				r.others = append(r.others, g)
			}
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b relation) int { return cmp.Compare(a.rule.Name, b.rule.Name) })
	return out
}

// bars returns why a group must not run on a node, regardless of capacity, or an empty string.
func (p placing) bars(g *pb.Group, node uint64) message.Text {
	return p.barsBy(p.relations(g.Name), g, node)
}

func (p placing) barsBy(rules []relation, g *pb.Group, node uint64) message.Text {
	if mutant.On("policy ignored") {
		return message.Text{}
	}
	if why := notPossible(g, node); !why.IsZero() {
		return why
	}
	for _, r := range rules {
		why := p.barsBeside(r, node)
		if together(r.rule) {
			why = p.barsTogether(r, g, node)
		}
		if !why.IsZero() {
			return why
		}
	}
	return message.Text{}
}

// barsBeside returns a text if a strict rule keeps a group apart from another one on the node.
func (p placing) barsBeside(r relation, node uint64) message.Text {
	if r.rule.Kind != pb.AffinityKind_AFFINITY_KIND_APART || !r.rule.Hard {
		return message.Text{}
	}
	for _, other := range r.others {
		if p.at(other, node) {
			return catalog.RuleKeepsApart.With(r.rule.Name, other.Name)
		}
	}
	return message.Text{}
}

// barsStart returns why a group that is about to start must not start on its owner. If two groups
// that must be apart are both about to start there, the one with the higher priority may.
func (p placing) barsStart(g *pb.Group) message.Text {
	if mutant.On("policy ignored") {
		return message.Text{}
	}
	if why := cmp.Or(notPossible(g, g.Owner), p.barsApart(g)); !why.IsZero() || !startPending(g) {
		return why // a crashed group restarts on the same node, and follows the others afterwards
	}
	for _, r := range p.relations(g.Name) {
		if !together(r.rule) {
			continue
		}
		if at := p.ruleNode(r.rule); at != 0 && at != g.Owner {
			return p.barsTogether(r, g, g.Owner)
		}
	}
	return message.Text{}
}

// barsApart is barsStart for rules that keep groups apart.
func (p placing) barsApart(g *pb.Group) message.Text {
	for _, r := range p.relations(g.Name) {
		if r.rule.Kind != pb.AffinityKind_AFFINITY_KIND_APART || !r.rule.Hard {
			continue
		}
		for _, other := range r.others {
			waits := startPending(other) && p.now[other.Name] == 0 && before(g, other)
			if p.at(other, g.Owner) && !waits {
				return catalog.RuleKeepsApart.With(r.rule.Name, other.Name)
			}
		}
	}
	return message.Text{}
}

// before reports whether a group is handled before another.
func before(a, b *pb.Group) bool { return comparePriority(a, b) < 0 }

// comparePriority orders groups by priority, then by name.
func comparePriority(a, b *pb.Group) int {
	return cmp.Or(cmp.Compare(priorityRank(a), priorityRank(b)), cmp.Compare(a.Name, b.Name))
}

// PossibleOwners returns the nodes that may have a group by its policy.
func PossibleOwners(s *pb.State, g *pb.Group) []*pb.Node {
	var out []*pb.Node
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		if notPossible(g, id).IsZero() {
			out = append(out, s.Nodes[id])
		}
	}
	return out
}

// UnitsOf returns the systemd units of the groups that a node owns or may own.
func UnitsOf(s *pb.State, node uint64) []string {
	var out []string
	for _, g := range s.Groups {
		for _, r := range g.Resources {
			if unit := settingFor(r, resources.UseUnit); unit != "" && (g.Owner == node || notPossible(g, node).IsZero()) {
				out = append(out, unit)
			}
		}
	}
	slices.Sort(out)
	return out
}

// notPossible returns a text if a node is not a possible owner of a group.
func notPossible(g *pb.Group, node uint64) message.Text {
	if possible := g.Policy.GetPossible(); len(possible) > 0 && !slices.Contains(possible, node) && !mutant.On("policy ignored") {
		return catalog.NotAPossibleOwner.With()
	}
	return message.Text{}
}

// Barred returns why a group must not run on a node, by its policy and its rules, or an empty
// text.
func Barred(s *pb.State, g *pb.Group, node uint64) message.Text {
	return placing{s: s}.bars(g, node)
}

// applyPolicy annotates the candidates for a group with the constraints and preferences of its policy and
// rules. It changes set.
func (p placing) applyPolicy(g *pb.Group, set []resources.Candidate) {
	excludeWithoutDiskVolumes(g, set)
	p.preferKVM(g, set)
	if len(g.Resources) > 0 {
		for i := range set {
			if set[i].Up && set[i].Unfit == "" {
				set[i].SetUnfit(roleLacks(p.s, g, set[i].ID))
			}
		}
	}
	rules := p.relations(g.Name)
	if len(rules) == 0 && g.Policy == nil && len(g.Failovers) == 0 {
		return
	}
	for i := range set {
		c := &set[i]
		if c.Unfit == "" {
			c.SetUnfit(p.barsBy(rules, g, c.ID))
		}
		c.Rank = slices.Index(g.Policy.GetPreferred(), c.ID) + 1
		c.Failed = p.failedAt(g, c.ID)
		p.addFollowers(rules, g, c)
		for _, r := range rules {
			for _, other := range r.others {
				if !p.at(other, c.ID) {
					continue
				}
				if r.rule.Kind == pb.AffinityKind_AFFINITY_KIND_APART {
					c.Apart = append(c.Apart, other.Name)
				} else {
					c.Together = append(c.Together, other.Name)
				}
			}
		}
	}
}

// failedAt reports whether a group has failed on a node within the period of its policy.
func (p placing) failedAt(g *pb.Group, node uint64) bool {
	return slices.ContainsFunc(recentFailovers(p.s, g, p.wallMS), func(f *pb.Failover) bool { return f.From == node })
}

// Wish marks the candidates that a group's policy excludes or prefers.
func Wish(s *pb.State, g *pb.Group, set []resources.Candidate, now time.Time) {
	placing{s: s, wallMS: now.UnixMilli()}.applyPolicy(g, set)
}

// priorityRank returns the rank of a group by its priority: the lowest is handled first.
func priorityRank(g *pb.Group) int {
	if g.Type == TypeCluster {
		return -1
	}
	switch g.Policy.GetPriority() {
	case pb.Priority_PRIORITY_HIGH:
		return 0
	case pb.Priority_PRIORITY_MEDIUM:
		return 1
	}
	return 2
}

// FailoverLimit returns how often a failed group may move to another node within a period. limited
// is false if there is no limit.
func FailoverLimit(s *pb.State, g *pb.Group) (times int, period time.Duration, limited bool) {
	p := g.GetPolicy()
	period = time.Duration(p.GetFailoverPeriodMs()) * time.Millisecond
	if period == 0 {
		period = FailoverPeriod
	}
	times = int(p.GetMaxFailovers())
	if times == 0 {
		times = max(len(s.Nodes)-1, 1)
	}
	return times, period, !p.GetNoFailoverLimit()
}

// Failovers returns how often a group has moved to another node because it failed, within the
// period of its policy.
func Failovers(s *pb.State, g *pb.Group, nowMs int64) int {
	return len(recentFailovers(s, g, nowMs))
}

// recentFailovers returns the failovers of a group within the period of its policy.
func recentFailovers(s *pb.State, g *pb.Group, nowMs int64) []*pb.Failover {
	_, period, _ := FailoverLimit(s, g)
	return slices.DeleteFunc(slices.Clone(g.Failovers), func(f *pb.Failover) bool { return !inPeriod(s, f.AtMs, nowMs, period) })
}

// failedTooOften reports whether a failed group has reached its failover limit, and stays on its
// node.
func failedTooOften(s *pb.State, g *pb.Group, nowMs int64) bool {
	times, _, limited := FailoverLimit(s, g)
	return limited && Failovers(s, g, nowMs) >= times
}
