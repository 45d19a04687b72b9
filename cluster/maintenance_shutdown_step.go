package cluster

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
)

// Times of a shutdown, by the clock of the leader.
const (
	// wavePatience is how long a wave delays the next one. A guest that does not shut down must not use up the battery that the
	// more important VMs need.
	wavePatience = 2 * time.Minute
	// savePatience is how long a VM that is busy with another operation may wait for its save. Then it is stopped.
	savePatience = 30 * time.Second
	// powerOnPatience is how long the nodes that are back wait for the others, which usually boot at the same time.
	powerOnPatience = 2 * time.Minute
	// priorityPatience is how long the start of one priority delays the next.
	priorityPatience = time.Minute
)

// shutdownMemory is the leader's in-memory state for one phase of a shutdown.
type shutdownMemory struct {
	id          uint64
	phase       pb.ShutdownPhase
	since, next time.Time
	// waves has the time at which each wave began, by its order. poweredOn is since when all nodes that are up have restarted.
	waves     map[int]time.Time
	poweredOn time.Time
}

// advanceShutdown returns the next commands of a shutdown. It also acts while the cluster is disarmed, since a user has requested it.
func (c *Controller) advanceShutdown(in Input) []*pb.Command {
	x, m := shutdownOf(in.State), &c.shutdown
	if x == nil {
		return nil
	}
	if m.id != x.Id || m.phase != x.Phase {
		*m = shutdownMemory{id: x.Id, phase: x.Phase, since: in.Now, waves: map[int]time.Time{}}
	}
	if in.Now.Before(m.next) {
		return nil
	}
	m.next = in.Now.Add(lookPause) // the functions below read all groups
	advance := func(to pb.ShutdownPhase) []*pb.Command {
		return []*pb.Command{{Kind: &pb.Command_ShutdownAdvance{ShutdownAdvance: &pb.ShutdownAdvance{Id: x.Id, Phase: to}}}}
	}
	switch {
	case x.Phase >= phaseHigh:
		if in.Now.Sub(m.since) < priorityPatience && anyStarts(in.State) {
			return nil
		}
		return advance(x.Phase + 1)
	case m.isPoweredOn(in, x):
		return advance(phaseHigh)
	case x.Phase == phaseDown:
		return nil
	}
	waves := shutdownWaves(in.State)
	if len(waves) == 0 {
		return advance(phaseDown)
	}
	return m.holdWaves(in, x, waves)
}

// holdWaves saves or stops the groups of the first wave, and of the waves whose predecessors take too long.
func (m *shutdownMemory) holdWaves(in Input, x *pb.Shutdown, waves []wave) (out []*pb.Command) {
	d := Database{s: in.State}
	for _, w := range waves {
		if m.waves[w.order].IsZero() {
			m.waves[w.order] = in.Now
		}
		lasted := in.Now.Sub(m.waves[w.order])
		for _, g := range w.groups {
			if g.Desire != pb.Desire_DESIRE_STARTED || g.Saving != nil || g.Saved.GetTo() != 0 || g.Migration != nil || len(out) == maxAssigned {
				continue
			}
			save := savesInShutdown(g, x.Stop) && !g.HeldByShutdown // the first attempt has failed if the VM is held and still runs
			if save && d.refuseSave(g) != nil {
				save = false
				if lasted < savePatience {
					continue
				}
			}
			hold := &pb.ShutdownHold{Id: x.Id, Group: g.Name, Epoch: g.Epoch, Save: save}
			out = append(out, &pb.Command{Kind: &pb.Command_ShutdownHold{ShutdownHold: hold}})
		}
		// Without clusterd, a node cannot stop its groups, so waiting for them would only drain the battery.
		canStop := slices.ContainsFunc(w.groups, func(g *pb.Group) bool { return !in.State.Nodes[g.Owner].GetUnmonitored() })
		if canStop && lasted < wavePatience {
			break
		}
	}
	return out
}

// isPoweredOn reports whether the power is back. A node that has stayed up may still be on its battery, so the restart of another
// node is not enough.
func (m *shutdownMemory) isPoweredOn(in Input, x *pb.Shutdown) bool {
	for id, n := range in.State.Nodes {
		if _, awaited := x.Awaited[id]; !x.AnyBack || awaited && n.State == pb.NodeState_NODE_STATE_UP {
			m.poweredOn = time.Time{}
			return false
		}
	}
	if m.poweredOn.IsZero() {
		m.poweredOn = in.Now
	}
	return len(x.Awaited) == 0 || in.Now.Sub(m.poweredOn) >= powerOnPatience
}

// anyStarts reports whether a group that may start now has neither started nor failed yet.
func anyStarts(s *pb.State) bool {
	for _, g := range s.Groups {
		started := runs(s, g) || pausedOnRequest(g)
		if g.Type != TypeCluster && g.Desire == pb.Desire_DESIRE_STARTED && !started && g.Restarts == 0 && StartHeld(s, g).IsZero() {
			return true
		}
	}
	return false
}
