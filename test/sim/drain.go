package sim

import (
	"fmt"
	"strings"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// drainCheck verifies that nothing runs on a node that is reported as drained, and that nothing is started on
// it or assigned to it until it is resumed. It also verifies that a disarmed cluster moves and starts nothing
// by itself.
type drainCheck struct {
	w *world
	// drained is the set of drained nodes, by incarnation and node ID.
	drained map[[2]uint64]bool
	volumes map[inGroup]uint64 // their coordinators
	owners  map[inGroup]uint64 // of groups
	seen    map[uint64]bool    // commands
}

// applied is called with the database after each entry that is applied for the first
// time and was not refused.
func (c *drainCheck) applied(incarnation uint64, s *pb.State, cmd *pb.Command) {
	for id, n := range s.Nodes {
		key := [2]uint64{incarnation, id}
		if is := n.Drain.GetDoneMs() != 0; is != c.drained[key] {
			c.drained[key] = is
			if is {
				c.checkDrained(incarnation, id)
			}
		}
	}
	c.recordDesires(incarnation, s, cmd)
	c.checkShutdown(s, cmd)
	c.checkDisarmed(s, cmd)
	if len(s.Groups) > fewGroups {
		return
	}
	for _, name := range sorted(s.Groups) {
		g := s.Groups[name]
		if g.Type == cluster.TypeCluster {
			continue // the group may have no owner
		}
		key := inGroup{incarnation, name}
		was, known := c.owners[key]
		c.owners[key] = g.Owner
		state := g.Status.GetState()
		off := state == pb.GroupState_GROUP_STATE_OFFLINE || state == pb.GroupState_GROUP_STATE_FAILED ||
			state == pb.GroupState_GROUP_STATE_UNSPECIFIED
		owner := c.drained[[2]uint64{incarnation, g.Owner}]
		if owner && (!off || known && was != g.Owner) || c.drained[[2]uint64{incarnation, g.Migration.GetTo()}] {
			c.w.fail("drain", "s%d or s%d is drained, and has or gets %s, which was s%d's: %v", g.Owner, g.Migration.GetTo(), name, was, g)
		}
	}
	for _, name := range sorted(s.Volumes) {
		v := s.Volumes[name]
		key := inGroup{incarnation, name}
		was, known := c.volumes[key]
		c.volumes[key] = v.Coordinator
		if to := [2]uint64{incarnation, v.Coordinator}; c.drained[to] && known && was != v.Coordinator ||
			c.drained[[2]uint64{incarnation, v.MoveTo}] {
			c.w.fail("drain", "%s was coordinated by s%d, is by s%d, and goes to s%d, of which one is drained", name, was, v.Coordinator, v.MoveTo)
		}
	}
}

// checkDisarmed fails if a disarmed cluster moves or starts a group without a request.
func (c *drainCheck) checkDisarmed(s *pb.State, cmd *pb.Command) {
	x := s.Cluster.Disarmed
	again := c.seen[cmd.Id] // a command that is committed twice is checked once
	c.seen[cmd.Id] = true
	if x == nil || again {
		return
	}
	if a := cmd.GetGroupAssign(); a != nil {
		c.w.fail("drain", "the cluster is disarmed, and %s goes to s%d", a.Name, a.To)
	}
	r := cmd.GetGroupReport()
	if g := s.Groups[r.GetName()]; g != nil && g.Type != cluster.TypeCluster && r.Status.GetState() == pb.GroupState_GROUP_STATE_STARTING &&
		g.Asked != x.Id {
		c.w.fail("drain", "the cluster is disarmed, and %s starts: %v", g.Name, g)
	}
}

// checkDrained verifies that no VM runs on a node that was just reported as drained.
func (c *drainCheck) checkDrained(incarnation, id uint64) {
	c.w.done.Drained++
	n := c.w.node(id)
	if n == nil || incarnation != c.w.incarnation {
		return
	}
	for _, m := range n.machines {
		if m.in == incarnation && m.executes() {
			c.w.fail("drain", "%s is reported as drained, but runs %s, process %d", n.name, m.group, m.pid)
		}
	}
}

// runs is called when a process starts or resumes.
func (c *drainCheck) runs(m *machine) {
	if c.drained[[2]uint64{m.in, m.n.id}] && m.executes() {
		c.w.fail("drain", "%s runs on %s, process %d, which is drained", m.group, m.n.name, m.pid)
	}
}

// recordDesires adds the desired-state changes that a drain or resume caused to the history.
func (c *drainCheck) recordDesires(incarnation uint64, s *pb.State, cmd *pb.Command) {
	var names []string
	switch {
	case cmd.GetDrainHold() != nil:
		names = []string{cmd.GetDrainHold().Group}
	case cmd.GetShutdownHold() != nil:
		names = []string{cmd.GetShutdownHold().Group}
	case cmd.GetNodeResume() != nil, cmd.GetUpdateAdvance() != nil, cmd.GetShutdownCancel() != nil, cmd.GetShutdownAdvance() != nil:
		names = sorted(s.Groups)
	}
	h := &c.w.checks.history
	for _, name := range names {
		g := s.Groups[name]
		if g == nil || g.Type == cluster.TypeCluster {
			continue
		}
		if i := h.begin(clients, wish{group: name, in: incarnation, write: true, value: g.Desire}); i >= 0 {
			h.ops[i].Call = int64(max(0, c.w.e.now-commitWithin)) // the change took effect when it was committed
			h.end(i, g.Desire, false)
		}
	}
}

// left describes a drain that is stuck without a reported reason, or a cluster that is still disarmed.
func (c *drainCheck) left(s *pb.State) string {
	for _, id := range sorted(s.Nodes) {
		if d := s.Nodes[id].Drain; d != nil && d.DoneMs == 0 && d.Waits == "" &&
			!strings.HasPrefix(cluster.UpdateWaits(s).String(), s.Nodes[id].Name+" ") {
			return fmt.Sprintf("the drain of %s is incomplete without a reported reason: %v", s.Nodes[id].Name, d)
		}
	}
	if x := s.Cluster.Shutdown; x != nil && x.Phase != pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN {
		return fmt.Sprintf("the shutdown has neither stopped nor started everything: %v", x)
	}
	if x := s.Cluster.Disarmed; x != nil {
		return fmt.Sprintf("the cluster is disarmed: %v", x)
	}
	return ""
}

// excused reports whether a group may differ from its desired state, because a drain is still moving it or no
// node accepts groups.
func (c *drainCheck) excused(s *pb.State, g *pb.Group) bool {
	owner := s.Nodes[g.Owner]
	if s.Cluster.Shutdown != nil && g.Type != cluster.TypeCluster {
		return !c.executes(g.Name)
	}
	if g.Migration.GetDrain() || owner.GetDrain() != nil && owner.Drain.DoneMs == 0 {
		return true
	}
	for _, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP && n.Drain == nil && !n.Leaving {
			return false
		}
	}
	return true
}

// drain drains a random node.
func (a *admin) drain(c *clusterd) {
	n := a.w.nodes[a.w.e.rand.IntN(len(a.w.nodes))]
	force := pb.DrainForce(a.w.e.rand.IntN(3))
	a.proposeAndLog(c, fmt.Sprintf("drains %s, %v", n.name, force),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_NodeDrain{NodeDrain: &pb.NodeDrain{Node: n.id, Force: force}}})
}

// resume ends a drain.
func (a *admin) resume(c *clusterd) {
	n := a.w.nodes[a.w.e.rand.IntN(len(a.w.nodes))]
	back := !a.w.e.chance(3)
	a.proposeAndLog(c, fmt.Sprintf("resumes %s, with failback: %v", n.name, back),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_NodeResume{NodeResume: &pb.NodeResume{Node: n.id, Failback: back}}})
}

// disarm suspends the cluster's automatic actions for a while, or arms the cluster again.
func (a *admin) disarm(c *clusterd) {
	if a.w.e.chance(4) {
		a.proposeAndLog(c, "arms the cluster", &pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_Arm{Arm: &pb.Arm{}}})
		return
	}
	length := a.w.e.between(time.Second, 40*time.Second)
	a.proposeAndLog(c, fmt.Sprintf("disarms the cluster for %v", length),
		&pb.Command{AtMs: c.n.wall(), Kind: &pb.Command_Disarm{Disarm: &pb.Disarm{ForMs: length.Milliseconds()}}})
}
