package cluster

import (
	"cmp"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// refuseRule refuses a strict rule that contradicts another, that no node could satisfy, or that is
// violated when it is created.
func (d *Database) refuseRule(a *pb.Affinity) *pb.Result {
	for _, name := range sortedRules(d.s) {
		b := d.s.Affinities[name]
		both := slices.DeleteFunc(slices.Clone(a.Groups), func(g string) bool { return !slices.Contains(b.Groups, g) })
		switch {
		case name == a.Name || !b.Hard || len(both) == 0:
		case together(a) && together(b):
			return refuse(pb.Code_CODE_REFUSED, catalog.AlreadyInTogetherRule.With(both[0], name))
		case together(a) != together(b) && len(both) > 1:
			return refuse(pb.Code_CODE_REFUSED, catalog.RulesContradict.With(a.Name, name, DescribeAffinity(b)))
		}
	}
	if !together(a) {
		return d.refuseViolatedApart(a)
	}
	if !d.commonOwner(a, "", nil) {
		return refuse(pb.Code_CODE_REFUSED, catalog.RuleUnsatisfiable.With(a.Name, message.ListOf(a.Groups, ", ")))
	}
	if where := Broken(d.s, a); !where.IsZero() {
		return refuse(pb.Code_CODE_REFUSED, catalog.RunOnDifferentNodes.With(where))
	}
	return nil
}

// commonOwner reports whether all groups of a rule have a common possible owner. For the group with
// this name, if any, possible replaces the possible owners of its policy.
func (d *Database) commonOwner(a *pb.Affinity, name string, possible []uint64) bool {
	for id := range d.s.Nodes {
		if !slices.ContainsFunc(a.Groups, func(member string) bool {
			may := d.s.Groups[member].Policy.GetPossible()
			if member == name {
				may = possible
			}
			return len(may) > 0 && !slices.Contains(may, id)
		}) {
			return true
		}
	}
	return false
}

// refuseUnsatisfiable refuses possible owners of a group with which no node could satisfy a rule.
func (d *Database) refuseUnsatisfiable(g *pb.Group, possible []uint64) *pb.Result {
	for _, r := range relationsOf(d.s, g.Name) {
		if together(r.rule) && !d.commonOwner(r.rule, g.Name, possible) {
			return refuse(pb.Code_CODE_REFUSED, catalog.RuleWouldBeUnsatisfiable.With(r.rule.Name, message.ListOf(r.rule.Groups, ", ")))
		}
	}
	return nil
}

// refuseFollowers refuses a target node that has no capacity for the groups that would follow a group there.
func (d *Database) refuseFollowers(g *pb.Group, to uint64) *pb.Result {
	rules := relationsOf(d.s, g.Name)
	if g.Desire != pb.Desire_DESIRE_STARTED || !slices.ContainsFunc(rules, func(r relation) bool { return together(r.rule) }) {
		return nil
	}
	p := newPlanner(d.s, d.holdings, 0)
	at := slices.IndexFunc(p.nodes, func(c resources.Candidate) bool { return c.ID == to })
	p.with.addFollowers(rules, g, &p.nodes[at])
	if c := p.nodes[at]; len(c.With) > 0 {
		if place := resources.Place(needOf(g), []resources.Candidate{c}); place.Node == 0 {
			return refuse(pb.Code_CODE_REFUSED, catalog.CompanionCannotFollow.With(g.Name, d.nodeName(to), message.ListOf(c.With, ", "),
				place.Rejected[0].CodedWhy.Or(place.Rejected[0].Why)))
		}
	}
	return nil
}

// recordStart sets the node of each affinity rule of a group that is about to start, so that the group is
// placed with the rule's other groups. It must be called before the desired state changes.
func (d *Database) recordStart(g *pb.Group) {
	if g.Desire == pb.Desire_DESIRE_STARTED {
		return
	}
	for _, a := range d.s.Affinities {
		if together(a) && slices.Contains(a.Groups, g.Name) {
			a.Node = cmp.Or(placing{s: d.s}.ruleNode(a), g.Owner)
		}
	}
}

// recordRuleNode notes that a running group was given a node: groups that must run together with it
// follow it there.
func (d *Database) recordRuleNode(g *pb.Group, node uint64) {
	if g.Desire != pb.Desire_DESIRE_STARTED {
		return
	}
	for _, a := range d.s.Affinities {
		if together(a) && slices.Contains(a.Groups, g.Name) {
			a.Node = node
		}
	}
}
