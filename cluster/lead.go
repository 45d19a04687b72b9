package cluster

import (
	"fmt"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/mutant"
)

// Leadership describes a voter's own leader term.
type Leadership struct {
	Leads                 bool
	Term, Applied, Commit uint64
	// Since is when the voter became leader. LastQuorum is when a majority last acknowledged it.
	Since, LastQuorum time.Time
}

// MayDecide reports whether a leader may run the controller now: a majority followed it just now,
// and all entries of former leaders are applied. A leader that continues after a hang decides
// nothing.
func (l Leadership) MayDecide(now time.Time, p Profile) bool {
	if mutant.On("yesterday's leader decides") {
		return l.Leads
	}
	return l.Leads && l.Applied >= l.Commit && now.Sub(l.LastQuorum) < p.Election/2
}

// caughtUpWithin is the number of entries by which a member may lag and still be considered up to date.
const caughtUpWithin = 64

// CaughtUp reports whether a member other than the leader is up to date. active: it was heard
// recently. match is the last entry up to which its log agrees with that of the leader. raft counts
// a new member as active at first, but its match is 0 until it has answered.
func (l Leadership) CaughtUp(active bool, match uint64) bool {
	return active && match > 0 && match+caughtUpWithin >= l.Commit
}

// DecisionLane returns a key for a decision of the controller: while it is being proposed, the same
// decision is not proposed again, even if its reason has other numbers.
func DecisionLane(c *pb.Command) string {
	switch k := c.Kind.(type) {
	case *pb.Command_NodeDown:
		return fmt.Sprintf("node-down/%d/%d/%d", k.NodeDown.Node, k.NodeDown.Epoch, k.NodeDown.Fencer)
	case *pb.Command_GroupAssign:
		// The new owner may change with every other group that is placed.
		return fmt.Sprintf("group-assign/%s/%d", k.GroupAssign.Name, k.GroupAssign.Epoch)
	case *pb.Command_MigrationStart:
		return "migration-start/" + k.MigrationStart.Group
	case *pb.Command_DrainWaits:
		return fmt.Sprintf("drain-waits/%d", k.DrainWaits.Node)
	case *pb.Command_NodeHeld:
		return fmt.Sprintf("node-held/%d", k.NodeHeld.Node)
	case *pb.Command_NodeSilence:
		return fmt.Sprintf("node-silence/%d", k.NodeSilence.Node)
	case *pb.Command_DisarmLeft:
		return fmt.Sprintf("disarm-left/%d", k.DisarmLeft.Id)
	}
	return fmt.Sprint(c)
}

// Follows reports whether the leader was heard recently enough to rely on it.
func (p Profile) Follows(now, heard time.Time) bool { return now.Sub(heard) < p.Election/2 }

// HoldsRenewal reports whether a node should hold a lease request that it cannot grant, for at most one
// LeaseBeat. The node may become leader shortly, and the lease would keep running down until the next
// request. heard is when its leader was last heard from.
func (p Profile) HoldsRenewal(now time.Time, lead Leadership, heard time.Time) bool {
	if lead.Leads {
		return lead.LastQuorum.IsZero() || lead.Applied < lead.Commit
	}
	return !p.Follows(now, heard)
}

// Leases answers requests of nodes for their lease, on the leader. It is not safe for concurrent
// use.
type Leases struct {
	profile Profile
	term    uint64
	renewed map[uint64]time.Time // last request of each node
	granted map[uint64]time.Time // from when the last renewal of each node runs
	// diskFaults holds the system disk fault that each node reported in its last request.
	diskFaults map[uint64]string
}

// NewLeases returns an empty lease table.
func NewLeases(p Profile) *Leases {
	return &Leases{profile: p, renewed: map[uint64]time.Time{}, granted: map[uint64]time.Time{}, diskFaults: map[uint64]string{}}
}

// LeaseAnswer is the response to a lease request.
type LeaseAnswer struct {
	// Reason is why the lease is not granted, or empty.
	Reason string
	// Age is how long ago a majority last followed the leader: the lease runs from then.
	Age, Lease time.Duration
}

// Renew answers the request of a node for its lease at an epoch. The lease runs from the last
// contact of the leader with a majority, so that no later leader has to wait longer.
func (l *Leases) Renew(now time.Time, lead Leadership, s *pb.State, node, epoch uint64) LeaseAnswer {
	if !lead.Leads {
		return LeaseAnswer{Reason: "this node is not the leader"}
	}
	lease := TimingsOf(s, l.profile).Long.Lease
	l.begin(lead.Term)
	l.renewed[node] = now
	age := now.Sub(lead.LastQuorum)
	switch n := s.Nodes[node]; {
	case (lead.LastQuorum.IsZero() || age >= lease) && !mutant.On("lease without majority"):
		return LeaseAnswer{Reason: "the leader has no contact with a majority"}
	case lead.Applied < lead.Commit:
		return LeaseAnswer{Reason: "the leader is still catching up"}
	case n == nil:
		return LeaseAnswer{Reason: "the node is not in the cluster"}
	case n.State != pb.NodeState_NODE_STATE_UP:
		return LeaseAnswer{Reason: "the node is marked as down: " + n.Fence.GetReason()}
	case n.Epoch != epoch:
		return LeaseAnswer{Reason: fmt.Sprintf("the node is at epoch %d", n.Epoch)}
	case n.Silence != nil:
		return LeaseAnswer{Reason: "the node is still recorded as silent"}
	}
	if !mutant.On("lease forgotten") {
		l.granted[node] = later(l.granted[node], lead.LastQuorum)
	}
	if mutant.On("lease without majority") {
		age = 0
	}
	return LeaseAnswer{Age: age, Lease: lease}
}

// begin discards the state of an earlier leader term.
func (l *Leases) begin(term uint64) {
	if l.term != term {
		l.term = term
		clear(l.renewed)
		clear(l.granted)
	}
}

// Heard returns the times at which the leader last heard from a node. raft is the time of the last frame from
// its clusterd.
func (l *Leases) Heard(term, node uint64, raft time.Time) Heard {
	l.begin(term)
	return Heard{Raft: raft, Renewed: l.renewed[node], Granted: l.granted[node], DiskFault: l.diskFaults[node]}
}
