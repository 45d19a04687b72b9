package agent

import (
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// announceAfterReturns announces this node's VMs to the switches whenever another node comes back after a fence.
//
// A server that was frozen runs its old copies of the VMs for a moment when it continues, before noded kills them. One frame from
// such a copy makes the switches send the VM's traffic to the wrong server, until the guest itself sends something.
func (a *Agent) announceAfterReturns() {
	a.catchUp()
	epochs := map[uint64]uint64{}
	for a.Ctx.Err() == nil {
		next := a.DB.Next()
		var running []string
		a.DB.Read(func(d *cluster.Database) {
			if nodeReturned(epochs, d.State(), a.ID.NodeID) {
				running = runningVMs(d.State(), a.ID.NodeID)
			}
		})
		a.parallel(len(running), func(i int) { a.announce(running[i]) })
		_ = a.clock().Wait(a.Ctx, forever, next, nil)
	}
}

// announceAfterSTP announces this node's VMs whenever a bridge with STP begins to forward their frames.
func (a *Agent) announceAfterSTP() {
	a.Host.AnnounceWhenForwarding(a.Ctx, func(err error) { a.recordResult("to announce VMs on bridges with STP", err) })
}

// nodeReturned reports whether a node other than self has a higher epoch than the one in epochs, and updates epochs.
func nodeReturned(epochs map[uint64]uint64, s *pb.State, self uint64) (returned bool) {
	for id, n := range s.Nodes {
		previous, known := epochs[id]
		returned = returned || known && id != self && n.Epoch > previous
		epochs[id] = n.Epoch
	}
	return returned
}

// runningVMs returns the VMs that run on a node. A VM that is being migrated is left out: its target announces it.
func runningVMs(s *pb.State, node uint64) (names []string) {
	for name, g := range s.Groups {
		if runsOn(g, node) {
			names = append(names, name)
		}
	}
	return names
}

func runsOn(g *pb.Group, node uint64) bool {
	return g.GetType() == cluster.TypeVM && g.Owner == node && !g.Migration.GetBegun() &&
		g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE
}

// announce makes the switches learn that a VM is on this node.
func (a *Agent) announce(name string) {
	mc := a.Machine(name)
	if mc == nil {
		return
	}
	if err := mc.Announce(a.Ctx); err != nil {
		a.Log.Warn("cannot announce the VM's location to the network", zap.String("machine", name), zap.Error(err))
	}
}
