package cluster

import (
	"errors"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxPolicyNodes, maxRuleGroups and maxRules limit the nodes in a policy, the groups in a rule and the number
// of rules.
const (
	maxPolicyNodes = 64
	maxRuleGroups  = 256
	maxRules       = 4096
)

// PolicyFields are the names of the fields that GroupPolicySet can set.
var PolicyFields = []string{"priority", "preferred", "possible", "failovers", "failback", "after", "watch"}

// groupPolicySet sets the named fields of the policy of a group.
func (d *Database) groupPolicySet(c *pb.Command, k *pb.GroupPolicySet) *pb.Result {
	g := d.s.Groups[k.Name]
	switch {
	case g == nil:
		return notFound(catalog.NoSuchGroup.With(k.Name))
	case g.Type == TypeCluster:
		return refuseCluster(g)
	case len(k.Fields) == 0:
		return refuse(pb.Code_CODE_INVALID, catalog.PolicySettingMissing.With(k.Name))
	}
	want := k.GetPolicy()
	if want == nil {
		want = &pb.GroupPolicy{}
	}
	next := &pb.GroupPolicy{}
	proto.Merge(next, g.Policy)
	for _, f := range k.Fields {
		switch f {
		case "priority":
			next.Priority = want.Priority
		case "preferred":
			next.Preferred = want.Preferred
		case "possible":
			next.Possible = want.Possible
		case "failovers":
			next.MaxFailovers = want.MaxFailovers
			next.FailoverPeriodMs = want.FailoverPeriodMs
			next.NoFailoverLimit = want.NoFailoverLimit
		case "failback":
			next.Failback = want.Failback
			next.FailbackFrom = want.FailbackFrom
			next.FailbackUntil = want.FailbackUntil
		case "after":
			next.After, next.AfterDelayMs = slices.Compact(slices.Sorted(slices.Values(want.After))), want.AfterDelayMs
		case "watch":
			next.Watch = want.Watch
		default:
			return refuse(pb.Code_CODE_INVALID, catalog.NoSuchPolicyField.With(f, message.ListOf(PolicyFields, ", ")))
		}
	}
	if err := errors.Join(d.checkPolicy(next), d.checkAfter(g, next), checkWatch(next.Watch)); err != nil {
		return refuse(pb.Code_CODE_INVALID, message.OfError(err))
	}
	for _, node := range d.nodesOf(g) {
		if len(next.Possible) > 0 && !slices.Contains(next.Possible, node) {
			return refuse(pb.Code_CODE_REFUSED, catalog.OwnerNoLongerPossible.With(g.Name, d.nodeName(node)))
		}
	}
	if res := d.refuseUnsatisfiable(g, next.Possible); res != nil {
		return res
	}
	if next.Watch == nil {
		g.Health, g.Answers = nil, nil
	}
	g.Policy = next
	d.forgetOldFailovers(c, g)
	d.event(c, g.Name, catalog.GroupPolicy.With(g.Name, message.ListOf(k.Fields, ", ")))
	return ok()
}

// nodesOf returns the nodes on which a group runs or should run, and the nodes to which it is moving.
func (d *Database) nodesOf(g *pb.Group) []uint64 {
	var out []uint64
	for _, id := range slices.Sorted(maps.Keys(d.s.Nodes)) {
		if (placing{s: d.s}).at(g, id) {
			out = append(out, id)
		}
	}
	return out
}

// checkPolicy validates a policy as a whole.
func (d *Database) checkPolicy(p *pb.GroupPolicy) error {
	for what, nodes := range map[string][]uint64{"preferred": p.Preferred, "possible": p.Possible} {
		if len(nodes) > maxPolicyNodes {
			return catalog.TooManyOwners.Err(len(nodes), what, maxPolicyNodes)
		}
		seen := map[uint64]bool{}
		for _, id := range nodes {
			if seen[id] {
				return catalog.OwnerNamedTwice.Err(d.nodeName(id), what)
			}
			seen[id] = true
		}
	}
	for _, id := range p.Preferred {
		if len(p.Possible) > 0 && !slices.Contains(p.Possible, id) {
			return catalog.PreferredNotPossible.Err(d.nodeName(id))
		}
	}
	if len(p.Possible) > 0 && !slices.ContainsFunc(p.Possible, func(id uint64) bool { return d.s.Nodes[id] != nil }) {
		return catalog.NoPossibleOwner.Err()
	}
	period := time.Duration(p.FailoverPeriodMs) * time.Millisecond
	switch {
	case p.MaxFailovers > maxFailovers:
		return catalog.TooManyFailovers.Err(maxFailovers, p.MaxFailovers)
	case p.FailoverPeriodMs < 0 || p.FailoverPeriodMs > maxFailoverPeriod.Milliseconds():
		return catalog.FailoverPeriodTooLong.Err(maxFailoverPeriod, period)
	case p.FailbackFrom > 23 || p.FailbackUntil > 23:
		return catalog.FailbackHoursRange.Err(p.FailbackFrom, p.FailbackUntil)
	case p.Failback == pb.Failback_FAILBACK_WINDOW && p.FailbackFrom == p.FailbackUntil:
		return catalog.FailbackWindowEmpty.Err(p.FailbackFrom, p.FailbackUntil)
	}
	return nil
}

// refuseBarred refuses a node on which a group must not run. For a stopped group only the possible owners are
// checked; affinity rules are checked when it starts.
func (d *Database) refuseBarred(g *pb.Group, node uint64) *pb.Result {
	why := notPossible(g, node)
	if !isStopped(g) {
		why = Barred(d.s, g, node)
	}
	if why.IsZero() || g.Type == TypeCluster {
		return nil
	}
	return refuse(pb.Code_CODE_REFUSED, catalog.MustNotRunOnNode.With(g.Name, d.nodeName(node), why))
}

// recordFailover notes that a group moved to another node without a request. failed: the group
// itself had failed, and not its node or the path to its LUN.
func (d *Database) recordFailover(c *pb.Command, g *pb.Group, from uint64, failed bool) {
	if g.Away == 0 {
		g.Away = from
	}
	if g.Away == g.Owner {
		g.Away = 0
	}
	if failed {
		d.forgetOldFailovers(c, g)
		g.Failovers = append(g.Failovers, &pb.Failover{AtMs: c.AtMs, From: from})
		g.Failovers = g.Failovers[max(0, len(g.Failovers)-maxFailovers):]
	}
}

// forgetOldFailovers removes the failovers that are older than the period of the policy.
func (d *Database) forgetOldFailovers(c *pb.Command, g *pb.Group) {
	g.Failovers = recentFailovers(d.s, g, c.AtMs)
}

// clearAway cancels a pending failback if an administrator moved the group or it has returned.
func (d *Database) clearAway(g *pb.Group, m *pb.Migration) {
	byAdministrator := !m.GetDrain() && !m.GetFailback() && m.GetLostNetwork() == ""
	if g.Away == g.Owner || byAdministrator || m.GetFailback() && len(failbackTargets(g)) == 0 {
		g.Away = 0
	}
}

// stopNoAutoStart turns a group off after the loss of its node, if its priority is no-auto-start.
func (d *Database) stopNoAutoStart(c *pb.Command, g *pb.Group, node string) {
	if g.Policy.GetPriority() != pb.Priority_PRIORITY_NO_AUTO_START || g.Desire != pb.Desire_DESIRE_STARTED {
		return
	}
	d.cancelSave(c, g, catalog.NodeWasLost.With(node))
	g.Desire, g.HardStop = pb.Desire_DESIRE_STOPPED, false
	d.event(c, g.Name, catalog.GroupNotStarted.With(g.Name, node))
}
