package cluster

import (
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// LocalOutage is how this node's noded copes without a lease from the leader.
type LocalOutage struct {
	// LeaseSlot is noded's configured slot for leases from the storage; nil if it knows none.
	LeaseSlot *uint32
	// Holding is true while the VMs are frozen.
	Holding bool
	// GroupsStopped is true from a lapse of the leader's lease until ResumeGroups. Lapse identifies that lapse.
	GroupsStopped bool
	Lapse         uint64
	// ShutdownAsked is true if the node is about to be fenced, and its guests should shut down first.
	ShutdownAsked bool
}

type (
	// ResumeGroups lets noded run services and addresses again. They may have moved to other nodes during the lapse, so the replica must be
	// current, and nothing that began before may still be starting.
	ResumeGroups struct{ Lapse uint64 }
	// ShutDownGuest asks a guest to shut down, until its process has ended. It commits nothing, and never cuts the power.
	ShutDownGuest struct{ Group string }
)

// Lane implements Action. It is the lane of HoldAddress.
func (a ResumeGroups) Lane() string { return "address" }

// Lane implements Action.
func (a ShutDownGuest) Lane() string { return machineKey(a.Group) }

// outageActions returns the only actions of a node that has no noded, or whose guests must shut down. handled is false for all others.
func outageActions(me *pb.Node, l Local) (out []Action, handled bool) {
	givenUp := me.State == pb.NodeState_NODE_STATE_DOWN && DoesNotAnswer(me.Fence)
	if l.Keeper && (!l.Outage.ShutdownAsked || givenUp) {
		return nil, false
	}
	for _, name := range slices.Sorted(maps.Keys(l.Machines)) {
		switch m := l.Machines[name]; {
		case m.Role != nil || m.Ending:
		case l.Keeper:
			out = append(out, ShutDownGuest{Group: name})
		case givenUp: // the holder has frozen the VM, whose locks on a directory volume would keep it from starting elsewhere
			out = append(out, KillMachine{Group: name, Why: "this node was declared dead, and noded does not respond"})
		}
	}
	// When the last guest is off, a node that knows of its fence reports that it has stopped.
	return out, !l.Keeper || me.State == pb.NodeState_NODE_STATE_UP || len(out)+len(l.Moving) > 0
}

// revokeBelow returns Attach.RevokeBelow. After a forced quorum, nodes that the database does not know may still run VMs.
// A node that joined after it, and before format 18, has a lower epoch than the incarnation's first.
func revokeBelow(s *pb.State, l Local) uint64 {
	least := min(firstEpochOf(s), l.KeeperEpoch)
	for _, n := range s.Nodes {
		least = min(least, n.Epoch)
	}
	return least
}
