package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// applyAffinity applies commands about rules.
func (d *Database) applyAffinity(c *pb.Command) *pb.Result {
	switch k := c.Kind.(type) {
	case *pb.Command_AffinitySet:
		return d.affinitySet(c, k.AffinitySet)
	case *pb.Command_AffinityRemove:
		return d.affinityRemove(c, k.AffinityRemove)
	}
	return nil
}

// affinitySet creates or replaces an affinity or anti-affinity rule.
func (d *Database) affinitySet(c *pb.Command, k *pb.AffinitySet) *pb.Result {
	a := k.Affinity
	if a == nil {
		return refuse(pb.Code_CODE_INVALID, catalog.RuleCommandEmpty.With())
	}
	if d.s.Affinities[a.Name] == nil {
		if err := CheckNewLabel(d.s, catalog.NounRule.With(), a.Name, maps.Keys(d.s.Affinities)); err != nil {
			return refuse(pb.Code_CODE_INVALID, message.OfError(err))
		}
	}
	slices.Sort(a.Groups)
	a.Groups = slices.Compact(a.Groups)
	a.Node = 0
	switch {
	case a.Kind != pb.AffinityKind_AFFINITY_KIND_APART && a.Kind != pb.AffinityKind_AFFINITY_KIND_TOGETHER:
		return refuse(pb.Code_CODE_INVALID, catalog.RuleKindMissing.With(a.Name))
	case len(a.Groups) < 2:
		return refuse(pb.Code_CODE_INVALID, catalog.RuleNeedsTwoGroups.With(a.Name))
	case len(a.Groups) > maxRuleGroups:
		return refuse(pb.Code_CODE_INVALID, catalog.RuleTooLarge.With(a.Name, len(a.Groups), maxRuleGroups))
	case len(d.s.Affinities) >= maxRules && d.s.Affinities[a.Name] == nil:
		return refuse(pb.Code_CODE_REFUSED, catalog.TooManyRules.With(maxRules))
	}
	for _, name := range a.Groups {
		switch g := d.s.Groups[name]; {
		case g == nil:
			return notFound(catalog.NoSuchGroup.With(name))
		case g.Type == TypeCluster:
			return refuseCluster(g)
		}
	}
	if a.Hard {
		if res := d.refuseRule(a); res != nil {
			return res
		}
	}
	if d.s.Affinities == nil {
		d.s.Affinities = map[string]*pb.Affinity{}
	}
	d.s.Affinities[a.Name] = a
	d.event(c, a.Name, catalog.RuleSet.With(a.Name, DescribeAffinity(a)))
	return ok()
}

// refuseViolatedApart refuses an anti-affinity rule that is already violated.
func (d *Database) refuseViolatedApart(a *pb.Affinity) *pb.Result {
	there := map[uint64]string{}
	for _, name := range a.Groups {
		for _, node := range d.nodesOf(d.s.Groups[name]) {
			if other := there[node]; other != "" {
				return refuse(pb.Code_CODE_REFUSED, catalog.RuleAlreadyBroken.With(other, name, d.nodeName(node)))
			}
			there[node] = name
		}
	}
	return nil
}

func (d *Database) affinityRemove(c *pb.Command, k *pb.AffinityRemove) *pb.Result {
	if d.s.Affinities[k.Name] == nil {
		return notFound(catalog.NoSuchRule.With(k.Name))
	}
	delete(d.s.Affinities, k.Name)
	d.event(c, k.Name, catalog.RuleRemoved.With(k.Name))
	return ok()
}

// forgetAffinities removes a deleted group from all rules, and rules with fewer than two groups.
func (d *Database) forgetAffinities(name string) {
	for _, a := range d.s.Affinities {
		if i, is := slices.BinarySearch(a.Groups, name); is {
			a.Groups = slices.Delete(a.Groups, i, i+1)
		}
		if len(a.Groups) < 2 {
			delete(d.s.Affinities, a.Name)
		}
	}
}

// DescribeAffinity returns the meaning of a rule in words.
func DescribeAffinity(a *pb.Affinity) message.Text {
	switch {
	case together(a):
		return catalog.MustRunTogether.With(message.ListOf(a.Groups, ", "))
	case a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER:
		return catalog.ShouldRunTogether.With(message.ListOf(a.Groups, ", "))
	case a.Hard:
		return catalog.MustRunApart.With(message.ListOf(a.Groups, ", "))
	}
	return catalog.ShouldRunApart.With(message.ListOf(a.Groups, ", "))
}
