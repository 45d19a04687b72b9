package csv

import "quorate/internal/mutant"

// UnmapSender identifies the coordinator that has claimed free space in order to return it to the SAN. The
// claim is on the LUN before the first UNMAP is sent, and no file gets the space until the claim is released.
// The sender releases it when it has the responses. Otherwise UnmapEnded decides.
type UnmapSender struct {
	Node NodeID
	// Incarnation identifies the attachment of the volume on that node.
	Incarnation uint64
	// Fenceable means that the target refuses an UNMAP from a node whose key was removed. If it does not, the
	// sender must have a single session with the target, which its next login ends.
	Fenceable bool
}

// UnmapEnded reports whether an UNMAP of this sender, for which no response is known, can no longer take
// effect. The caller is the coordinator on node self, and has settled that node's abandoned writes. connected
// is the incarnation with which the sender's node is connected to the caller, or 0.
//
// A fence ends the UNMAP only on a target that checks its reservation. On another, a sender that hangs before
// it sends the command can wake at any time. Only its own node can end that: before a node attaches a volume
// again, it closes the previous session, logs in again and resets the unit.
func (s UnmapSender) UnmapEnded(self NodeID, connected uint64) bool {
	return s.Fenceable || s.Node == self || connected != 0 && connected != s.Incarnation || mutant.On("fence ends every UNMAP")
}
