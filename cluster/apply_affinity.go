package cluster

import (
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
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
		return refuse(pb.Code_CODE_INVALID, "the command to set a rule contains no rule")
	}
	if d.s.Affinities[a.Name] == nil {
		if err := CheckNewLabel(d.s, "rule", a.Name, maps.Keys(d.s.Affinities)); err != nil {
			return refuse(pb.Code_CODE_INVALID, "%v", err)
		}
	}
	slices.Sort(a.Groups)
	a.Groups = slices.Compact(a.Groups)
	a.Node = 0
	switch {
	case a.Kind != pb.AffinityKind_AFFINITY_KIND_APART && a.Kind != pb.AffinityKind_AFFINITY_KIND_TOGETHER:
		return refuse(pb.Code_CODE_INVALID, "rule %s must be either apart or together", a.Name)
	case len(a.Groups) < 2:
		return refuse(pb.Code_CODE_INVALID, "rule %s needs at least two groups", a.Name)
	case len(a.Groups) > maxRuleGroups:
		return refuse(pb.Code_CODE_INVALID, "rule %s has %d groups, and the limit is %d", a.Name, len(a.Groups), maxRuleGroups)
	case len(d.s.Affinities) >= maxRules && d.s.Affinities[a.Name] == nil:
		return refuse(pb.Code_CODE_REFUSED, "there are already %d rules, which is the limit: remove one with `clusterctl rule remove`", maxRules)
	}
	for _, name := range a.Groups {
		switch g := d.s.Groups[name]; {
		case g == nil:
			return notFound("group", name)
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
	d.event(c, Info, "rule-set", a.Name, "rule %s: %s", a.Name, DescribeAffinity(a))
	return ok()
}

// refuseViolatedApart refuses an anti-affinity rule that is already violated.
func (d *Database) refuseViolatedApart(a *pb.Affinity) *pb.Result {
	there := map[uint64]string{}
	for _, name := range a.Groups {
		for _, node := range d.nodesOf(d.s.Groups[name]) {
			if other := there[node]; other != "" {
				return refuse(pb.Code_CODE_REFUSED,
					"%s and %s both run on %s, or are moving there: move one of them first with `clusterctl live-migrate`", other, name, d.nodeName(node))
			}
			there[node] = name
		}
	}
	return nil
}

func (d *Database) affinityRemove(c *pb.Command, k *pb.AffinityRemove) *pb.Result {
	if d.s.Affinities[k.Name] == nil {
		return notFound("rule", k.Name)
	}
	delete(d.s.Affinities, k.Name)
	d.event(c, Info, "rule-removed", k.Name, "rule %s was removed", k.Name)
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
func DescribeAffinity(a *pb.Affinity) string {
	switch {
	case together(a):
		return strings.Join(a.Groups, ", ") + " must run on the same node"
	case a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER:
		return strings.Join(a.Groups, ", ") + " should run on the same node"
	case a.Hard:
		return strings.Join(a.Groups, ", ") + " must run on different nodes"
	}
	return strings.Join(a.Groups, ", ") + " should run on different nodes"
}
