package cluster

import (
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// drainHoldKind is what a drain does with a group that cannot leave its node.
type drainHoldKind int

const (
	notHeld drainHoldKind = iota
	heldStopped
	heldSaved
	// heldUnsaveable: the drain may only save the VM, and waits until that is possible.
	heldUnsaveable
)

func savesByForce(force pb.DrainForce, g *pb.Group) bool {
	return force == pb.DrainForce_DRAIN_FORCE_SAVE && g.Type != TypeRole
}

// holdOf decides for both the drain and its plan.
func holdOf(s *pb.State, g *pb.Group, force pb.DrainForce) drainHoldKind {
	switch {
	case force == pb.DrainForce_DRAIN_FORCE_UNSPECIFIED:
		return notHeld
	case !savesByForce(force, g):
		return heldStopped
	case (&Database{s: s}).refuseSave(g) != nil:
		return heldUnsaveable
	}
	return heldSaved
}

// ExplainHold adds to the reason why a group cannot leave its node what a drain with this force does instead.
func ExplainHold(s *pb.State, g *pb.Group, force pb.DrainForce, why message.Text) message.Text {
	switch holdOf(s, g, force) {
	case heldStopped:
		return catalog.StoppedInstead.With(why)
	case heldSaved:
		return catalog.SavedInstead.With(why)
	case heldUnsaveable:
		return catalog.CannotBeSavedInState.With(why)
	case notHeld:
	}
	return why
}
