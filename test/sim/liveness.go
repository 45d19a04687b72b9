package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// livenessCheck verifies that within settleTime after the last fault there is a leader, every node is up,
// every VM that should run is running, and the votes are assigned as intended.
type livenessCheck struct {
	w    *world
	told uint64 // the newest event in the story
	// isAutomatic tells, for each VM, whether a drain or load balancing is migrating it. These go on without an administrator.
	isAutomatic map[string]bool
	// resumesBy is when a VM must run again after the switchover of such a migration.
	resumesBy map[string]time.Duration
}

// settleTime is the fault-free time before the liveness check. It must cover the backoff after a failed start
// and the migration timeouts.
const settleTime = 150 * time.Second

// switchoverTime is how long after a switchover the target may still be paused, and the source may still exist.
const switchoverTime = time.Second

// applied notes the switchovers of automatic migrations. The database no longer has the migration then.
func (c *livenessCheck) applied(s *pb.State, cmd *pb.Command) {
	if name := cmd.GetMigrationSwitch().GetGroup(); c.isAutomatic[name] {
		c.resumesBy[name] = c.w.e.now + switchoverTime
	}
	if len(s.Groups) > fewGroups {
		return
	}
	for name, g := range s.Groups {
		c.isAutomatic[name] = g.Migration.GetDrain() || balances(g)
	}
}

// judge fails the run if the cluster has not settled.
func (c *livenessCheck) judge() {
	if wrong := c.wrong(); wrong != "" {
		c.w.fail("liveness", "%v after the last fault: %s", c.w.faults.calmTime(), wrong)
	}
	c.w.done.Settled++
}

// leader returns the clusterd that leads the newest incarnation, or nil.
func (c *livenessCheck) leader() (lead *clusterd) {
	for _, n := range c.w.nodes {
		if n.clusterd != nil && n.clusterd.v != nil && leadership(n.clusterd.leading()).MayDecide(n.now(), c.w.profile) {
			if lead == nil || lead.incarnation < n.clusterd.incarnation || lead.incarnation == n.clusterd.incarnation &&
				lead.leading().Term < n.clusterd.leading().Term {
				lead = n.clusterd
			}
		}
	}
	return lead
}

func (c *livenessCheck) wrong() string {
	lead := c.leader()
	if lead == nil {
		return "there is no leader"
	}
	for _, n := range c.w.nodes {
		if n.clusterd == nil || n.clusterd.incarnation != c.w.incarnation {
			return fmt.Sprintf("%s does not follow incarnation %d of the cluster (powered %v, frozen %v, clusterd %v, tool %v)",
				n.name, c.w.incarnation, n.powered, n.frozen, n.clusterd != nil, n.tool != nil)
		}
	}
	s := lead.db.State()
	for _, n := range c.w.nodes {
		if rec := s.Nodes[n.id]; rec.GetSilence() != nil || rec != nil && (n.noded.holding || n.noded.groupsStopped) {
			return fmt.Sprintf("%s holds its VMs (%v), or its groups are stopped (%v), or it is silent: %v",
				n.name, n.noded.holding, n.noded.groupsStopped, rec.Silence)
		}
	}
	for _, id := range sorted(s.Nodes) {
		if n := s.Nodes[id]; c.w.node(id) != nil && n.State != pb.NodeState_NODE_STATE_UP && !neededForItsPolicy(s, n) {
			return fmt.Sprintf("%s is down: %v", n.Name, n.Fence)
		}
	}
	for _, name := range sorted(s.Volumes) {
		if v := s.Volumes[name]; v.ReadyEpoch != v.Epoch {
			return fmt.Sprintf("%s is served by epoch %d, and is at %d", name, v.ReadyEpoch, v.Epoch)
		}
	}
	if wrong := cmp.Or(c.w.checks.drain.left(s), c.w.checks.claims.left(s), c.w.checks.networks.left(s)); wrong != "" {
		return wrong
	}
	if wrong := c.w.checks.images.left(s); wrong != "" {
		return wrong
	}
	if wrong := cmp.Or(c.w.checks.policy.parted(s), c.w.checks.reserve.told(s), c.w.checks.backup.left(s, lead.n.wall())); wrong != "" {
		return wrong
	}
	for _, name := range sorted(s.Groups) {
		if c.w.e.now < c.resumesBy[name] {
			continue
		}
		if wrong := c.group(s.Groups[name]); wrong != "" && !c.w.checks.drain.excused(s, s.Groups[name]) &&
			!c.w.checks.policy.excused(s, s.Groups[name]) && !balances(s.Groups[name]) {
			return wrong
		}
	}
	if st := lead.leading(); !slices.Equal(slices.Sorted(slices.Values(st.Voters)), c.votes(lead)) {
		return fmt.Sprintf("voters are %v, wanted are %v", st.Voters, c.votes(lead))
	}
	return ""
}

func (c *livenessCheck) group(g *pb.Group) string {
	if g.Type == cluster.TypeCluster {
		if g.Status.GetState() != pb.GroupState_GROUP_STATE_ONLINE {
			return fmt.Sprintf("the cluster's address is %v: %s", g.Status.GetState(), g.Status.GetDetail())
		}
		return c.w.checks.address.judge(g.Owner, g.Address)
	}
	running := 0
	for _, n := range c.w.nodes {
		for _, m := range n.machines {
			if m.group != g.Name {
				continue
			}
			if (m.running || m.captured) && n.id == g.Owner {
				running++
			} else if n.id == g.Owner && g.Control.GetPaused() {
				continue
			} else if g.Migration == nil && (m.running || !justBalanced(g, c.leader().n.wall())) {
				return fmt.Sprintf("%s has a process on %s, running: %v, where it should not be", g.Name, n.name, m.running)
			}
		}
	}
	state := g.Status.GetState()
	switch {
	case g.Migration != nil:
		return fmt.Sprintf("%s is still being moved: %v", g.Name, g.Migration)
	case g.Saving != nil, g.Saved.GetTo() != 0:
		return fmt.Sprintf("%s is still being saved: %v", g.Name, g)
	case g.Control.GetPaused() && running == 0 && state == pb.GroupState_GROUP_STATE_PAUSED:
		return ""
	case g.Control != nil:
		return fmt.Sprintf("%s still has a control, and %d processes of it run: %v", g.Name, running, g)
	case g.Desire == pb.Desire_DESIRE_STARTED && (running != 1 || state != pb.GroupState_GROUP_STATE_ONLINE):
		return fmt.Sprintf("%s should run, and %d processes of it do; it is %v: %s", g.Name, running, state, g.Status.GetDetail())
	case g.Desire == pb.Desire_DESIRE_STOPPED && (running != 0 || state != pb.GroupState_GROUP_STATE_OFFLINE):
		return fmt.Sprintf("%s should not run, and %d processes of it do; it is %v", g.Name, running, state)
	}
	return cmp.Or(c.w.checks.save.left(g), c.w.checks.layers.unsettled(g))
}

// votes returns the expected voters when all nodes are up.
func (c *livenessCheck) votes(lead *clusterd) []uint64 {
	st := lead.leading()
	in := cluster.Input{Self: lead.n.id, Leader: st.ID, State: lead.db.State(), Conf: configuration(st), CaughtUp: map[uint64]bool{}}
	for id := range in.State.Nodes {
		in.CaughtUp[id] = c.w.node(id) != nil // a node whose addition got no response was never started
	}
	if v := in.State.Quorum.GetWitnessVoter(); v != 0 {
		in.CaughtUp[v] = true
	}
	return cluster.NewVoteWatch(c.w.profile).View(in).Voters
}

// neededForItsPolicy reports whether an evicted node must remain a stopped member, because it owns a group
// that no other node may take: the others are drained or barred by policy, which an administrator must change
// first.
func neededForItsPolicy(s *pb.State, n *pb.Node) bool {
	if !n.Leaving || n.Fence.GetDoneMs() == 0 {
		return false
	}
	for _, g := range s.Groups {
		others := false
		for id, o := range s.Nodes {
			others = others || id != n.Id && o.State == pb.NodeState_NODE_STATE_UP && o.Drain == nil && cluster.Barred(s, g, id).String() == ""
		}
		if g.Owner == n.Id && !others {
			return true
		}
	}
	return false
}
