package sim

import (
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// policyCheck verifies, against the nodes' actual state, that groups run only on their possible owners, that
// VMs under a hard anti-affinity rule never share a node, that no VM exceeds its failover limit, and that no
// group is assigned to a node that cannot reach its LUN.
type policyCheck struct {
	w    *world
	now  map[uint64]policies // by incarnation
	seen map[inGroup]policySeen
	// cutOff records since when each node has reported that it cannot reach the groups' LUNs.
	cutOff map[uint64]time.Duration
	moved  map[inGroup][]int64 // the command timestamps of each VM's failovers
}

// policies holds the committed placement constraints.
type policies struct {
	possible map[string][]uint64
	apart    [][]string
}

// policySeen is a group's state after the last command.
type policySeen struct {
	owner, epoch uint64
	failed       bool
	desire       pb.Desire
}

// applied is called with the database after each entry that is applied for the first
// time and was not refused.
func (c *policyCheck) applied(incarnation uint64, s *pb.State, cmd *pb.Command) {
	if len(s.Groups) > fewGroups {
		return
	}
	if cmd.GetGroupPolicySet() != nil || cmd.GetAffinitySet() != nil || cmd.GetAffinityRemove() != nil || cmd.GetGroupRemove() != nil {
		c.w.done.Policies++
		c.now[incarnation] = policiesOf(s)
	}
	if g := s.Groups[cmd.GetGroupPolicySet().GetName()]; g != nil {
		c.expire(inGroup{incarnation, g.Name}, s, cmd.AtMs)
	}
	if k := cmd.GetGroupAssign(); k != nil {
		c.assigned(incarnation, s, cmd.AtMs, k)
		c.reaches(s, k.Name, k.To, 5*time.Second) // a report that arrives while the leader decides is too late
	}
	if k := cmd.GetMigrationStart(); k != nil {
		c.reaches(s, k.Group, k.To, 0)
	}
	switch k := cmd.GetNodeReport(); {
	case k.GetFacts() == nil: // the leader's report that a node is unmonitored says nothing about its paths
	case len(k.Facts.UnreachedDisks) == 0:
		delete(c.cutOff, k.Node)
	case c.cutOff[k.Node] == 0:
		c.cutOff[k.Node] = c.w.e.now
	}
	if cmd.GetGroupAssign() != nil || cmd.GetNodeUp() != nil {
		c.recordDesires(incarnation, s)
	}
	for name, g := range s.Groups {
		c.seen[inGroup{incarnation, name}] = policySeen{
			owner: g.Owner, epoch: g.Epoch, desire: g.Desire,
			failed: g.Status.GetState() == pb.GroupState_GROUP_STATE_FAILED && g.Status.Epoch == g.Epoch &&
				s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP && s.Nodes[g.Owner].Drain == nil,
		}
	}
}

func policiesOf(s *pb.State) policies {
	p := policies{possible: map[string][]uint64{}}
	for name, g := range s.Groups {
		if nodes := g.Policy.GetPossible(); len(nodes) > 0 {
			p.possible[name] = slices.Clone(nodes)
		}
	}
	for _, name := range sorted(s.Affinities) {
		if a := s.Affinities[name]; a.Hard && a.Kind == pb.AffinityKind_AFFINITY_KIND_APART {
			p.apart = append(p.apart, slices.Clone(a.Groups))
		}
	}
	return p
}

// reaches is called when a group is assigned to a node. It fails if the node has been reporting no path to
// the group's LUN for longer than since.
func (c *policyCheck) reaches(s *pb.State, group string, to uint64, since time.Duration) {
	if at := c.cutOff[to]; at != 0 && s.Groups[group].Type == cluster.TypeRole && c.w.e.now-at > since {
		c.w.fail("policy", "%s is to go to %s, which has had no path to its LUN for %v", group, s.Nodes[to].Name, c.w.e.now-at)
	}
}

// assigned counts a VM's failovers.
func (c *policyCheck) assigned(incarnation uint64, s *pb.State, atMs int64, k *pb.GroupAssign) {
	key := inGroup{incarnation, k.Name}
	was, g := c.seen[key], s.Groups[k.Name]
	if !was.failed || was.owner == g.Owner || was.epoch != k.Epoch || g.Type == cluster.TypeRole && c.cutOff[was.owner] != 0 {
		return
	}
	c.w.done.Failovers++
	times, period, limited := cluster.FailoverLimit(s, g)
	c.expire(key, s, atMs)
	c.moved[key] = append(c.moved[key], atMs)
	if within := len(c.moved[key]); limited && within > times {
		c.w.fail("policy", "%s has failed over %d times, but the limit is %d times in %v: %v", k.Name, within, times, period, g)
	}
}

// expire forgets the failovers that have left the group's period. A longer period that is set later does not bring them back.
func (c *policyCheck) expire(key inGroup, s *pb.State, atMs int64) {
	_, period, _ := cluster.FailoverLimit(s, s.Groups[key.group])
	c.moved[key] = slices.DeleteFunc(c.moved[key], func(ms int64) bool { return ms <= atMs-period.Milliseconds() })
}

// recordDesires adds the desired-state changes that a node loss caused to the history.
func (c *policyCheck) recordDesires(incarnation uint64, s *pb.State) {
	h := &c.w.checks.history
	for _, name := range sorted(s.Groups) {
		g := s.Groups[name]
		if was, known := c.seen[inGroup{incarnation, name}]; !known || was.desire == g.Desire || g.Type == cluster.TypeCluster {
			continue
		}
		if i := h.begin(clients, wish{group: name, in: incarnation, write: true, value: g.Desire}); i >= 0 {
			h.ops[i].Call = int64(max(0, c.w.e.now-commitWithin)) // the change took effect when it was committed
			h.end(i, g.Desire, false)
		}
	}
}

// runs is called when a process starts or resumes.
func (c *policyCheck) runs(m *machine) {
	if !m.executes() {
		return
	}
	p := c.now[m.in]
	if nodes := p.possible[m.group]; len(nodes) > 0 && !slices.Contains(nodes, m.n.id) {
		c.w.fail("policy", "%s runs on %s, process %d, which is none of its possible owners %v", m.group, m.n.name, m.pid, nodes)
	}
	for _, other := range m.n.machines {
		if other.in != m.in || other.group == m.group || !other.executes() {
			continue
		}
		for _, groups := range p.apart {
			if slices.Contains(groups, m.group) && slices.Contains(groups, other.group) {
				c.w.fail("policy", "%s and %s both run on %s despite an anti-affinity rule", m.group, other.group, m.n.name)
			}
		}
	}
}

// parted describes a hard affinity rule that is still broken after the cluster has settled. A VM is excused
// if it is migrating, if its migration failed, or if it waits because it may not run where the others are.
func (c *policyCheck) parted(s *pb.State) string {
	for _, name := range sorted(s.Affinities) {
		if a := s.Affinities[name]; a.Hard && a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER {
			waits := slices.ContainsFunc(a.Groups, func(name string) bool { return c.excused(s, s.Groups[name]) })
			if where := cluster.Broken(s, a).String(); where != "" && !waits {
				return fmt.Sprintf("the rule %s is not kept: %s", name, where)
			}
			c.w.done.Together++
		}
	}
	return ""
}

// excused reports whether a group need not run because its policy allows no available node.
func (c *policyCheck) excused(s *pb.State, g *pb.Group) bool {
	if g.Desire != pb.Desire_DESIRE_STARTED || len(c.now) == 0 {
		return false
	}
	for id, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP && n.Drain == nil && !n.Leaving && cluster.Barred(s, g, id).String() == "" {
			return false
		}
	}
	return true
}

// policy sets a random policy for a VM.
func (a *admin) policy(c *clusterd, g string) {
	r := a.w.e.rand
	some := func() (out []uint64) {
		for _, n := range a.w.nodes {
			if a.w.e.chance(2) {
				out = append(out, n.id)
			}
		}
		return out
	}
	p := &pb.GroupPolicy{
		Priority: pb.Priority(r.IntN(4)), Possible: some(), MaxFailovers: uint32(r.IntN(3)), Failback: pb.Failback(r.IntN(3)),
		FailbackFrom: uint32(r.IntN(12)), FailbackUntil: uint32(12 + r.IntN(12)),
	}
	if a.w.e.chance(2) {
		p.FailoverPeriodMs = int64(10_000 + r.IntN(300_000))
	}
	if !a.w.e.chance(4) {
		p.Watch = &pb.Watch{Agent: true, AfterMs: 10_000, Act: pb.WatchAct(r.IntN(3)), MaxActs: uint32(r.IntN(3)), PeriodMs: 60_000}
	}
	for _, id := range some() {
		if len(p.Possible) == 0 || slices.Contains(p.Possible, id) {
			p.Preferred = append(p.Preferred, id)
		}
	}
	fields := slices.DeleteFunc(slices.Clone(cluster.PolicyFields), func(string) bool { return a.w.e.chance(2) })
	cmd := &pb.Command{
		AtMs: c.n.wall(), Kind: &pb.Command_GroupPolicySet{GroupPolicySet: &pb.GroupPolicySet{Name: g, Policy: p, Fields: fields}},
	}
	a.proposeAndLog(c, fmt.Sprintf("sets %v of the policy of %s: %s", fields, g, describe(p)), cmd)
}

// rule adds an affinity or anti-affinity rule for two VMs, or removes a rule.
func (a *admin) rule(c *clusterd, g string) {
	other := a.w.groups[a.w.e.rand.IntN(len(a.w.groups))]
	name := "r" + g
	if a.w.e.chance(4) {
		a.proposeAndLog(c, "removes the rule "+name,
			&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_AffinityRemove{AffinityRemove: &pb.AffinityRemove{Name: name}}})
		return
	}
	rule := &pb.Affinity{Name: name, Kind: pb.AffinityKind_AFFINITY_KIND_APART, Hard: !a.w.e.chance(3), Groups: []string{g, other}}
	if a.w.e.chance(3) {
		rule.Kind = pb.AffinityKind_AFFINITY_KIND_TOGETHER
		s := c.db.State()
		for _, near := range a.w.groups { // a hard rule is accepted only if the VMs already share a node
			if rule.Hard && near != g && s.Groups[g] != nil && s.Groups[near].GetOwner() == s.Groups[g].Owner {
				rule.Groups[1] = near
			}
		}
	}
	a.proposeAndLog(c, fmt.Sprintf("sets the rule %s: %s", name, cluster.DescribeAffinity(rule).String()),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_AffinitySet{AffinitySet: &pb.AffinitySet{Affinity: rule}}})
}

// describe formats a policy deterministically.
func describe(p *pb.GroupPolicy) string {
	return fmt.Sprintf("%s, preferred %v, possible %v, %d failovers in %d ms, failback %s",
		cluster.PriorityOf(p.Priority), p.Preferred, p.Possible, p.MaxFailovers, p.FailoverPeriodMs, cluster.FailbackOf(p))
}
