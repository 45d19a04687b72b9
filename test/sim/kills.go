package sim

import (
	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// killCheck verifies that the product kills a VM only if the cluster has given its node up, or somebody has asked for it. A VM whose
// server or QEMU dies is not killed by the product.
type killCheck struct {
	w *world
	// givenUp has the last epoch at which each node was declared dead by another, or began to leave.
	givenUp map[uint64]uint64
	// noNodeDies makes it a violation to declare a node with VMs dead, in runs whose faults are all outages that end in time.
	noNodeDies bool
}

// applied notes the commands that justify a kill.
func (c *killCheck) applied(s *pb.State, cmd *pb.Command) {
	for _, n := range c.w.nodes {
		rec := s.Nodes[n.id]
		if rec.GetLeaving() || rec.GetState() == pb.NodeState_NODE_STATE_DOWN && rec.Fence.Fencer != n.id && c.givenUp[n.id] < rec.Epoch {
			c.givenUp[n.id] = rec.Epoch
			c.declared(n, rec)
		}
		if len(s.Groups) > fewGroups {
			continue
		}
		for _, m := range n.machines {
			g := s.Groups[m.group]
			report := cmd.GetGroupReport()
			online := report.GetName() == m.group && report.Status.Node == n.id && report.Status.State == pb.GroupState_GROUP_STATE_ONLINE
			m.adopted = m.adopted || online || cmd.GetMigrationSwitch().GetGroup() == m.group
			answered := cmd.GetGroupAnswer().GetName() == m.group
			left := g.GetOwner() != n.id && g.GetMigration().GetTo() != n.id
			m.doomed = m.doomed || left || answered || g.Desire != pb.Desire_DESIRE_STARTED || g.Saved != nil && m.from == nil ||
				cluster.Restarting(g)
		}
	}
}

func (c *killCheck) declared(n *node, rec *pb.Node) {
	for _, m := range n.machines {
		if c.noNodeDies && c.isAtStake(m) && !rec.Leaving {
			c.w.fail("kill", "%s is declared dead, although the outage would have ended in time for %s: %s", n.name, m.group, rec.Fence.Reason)
		}
	}
}

// keyLost notes that a node without a ticket cannot tell a target that has forgotten its key from a fence.
func (c *killCheck) keyLost(n *node) { c.givenUp[n.id] = n.noded.conf.epoch }

// isAtStake reports whether a process has the only copy of a VM's memory, and should keep it.
func (c *killCheck) isAtStake(m *machine) bool {
	hasMemory := m.stint != 0 && m.stint == c.w.checks.machine.stints[m.key()] && m.adopted
	return hasMemory && !m.p.dead && !m.isRole() && !m.doomed && m.paused != "internal-error" && m.in == c.w.incarnation &&
		len(c.w.groups) <= fewGroups
}

// kills is called before the product kills a process.
func (c *killCheck) kills(m *machine, by string) {
	if c.isAtStake(m) && c.givenUp[m.n.id] < m.nodeEpoch {
		c.w.fail("kill", "%s on %s kills %s, process %d, which nobody has taken over or asked to stop", by, m.n.name, m.group, m.pid)
	}
}
