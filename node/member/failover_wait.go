package member

import (
	"maps"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/quorum"
)

// FailoverWait says how long a failover would wait for a witness on a share if these nodes were lost at once. It is empty if the
// failover would not wait, or if the quorum would not return.
func (m *Member) FailoverWait(s *pb.State, lost []uint64) message.Text {
	return failoverWait(s, m.Standing(), m.WitnessHost(s.GetQuorum().GetWitnessVoter()), lost)
}

// failoverWait is FailoverWait for given votes and a given host of the witness. No node can take the witness from a lost host until the
// file server has broken that host's lock.
func failoverWait(s *pb.State, now quorum.Standing, host uint64, lost []uint64) message.Text {
	if s.GetQuorum().GetWitnessShare() == "" || host == 0 || !slices.Contains(lost, host) {
		return message.Text{}
	}
	after := quorum.Standing{Now: now.Now, Here: maps.Clone(now.Here)}
	for _, id := range lost {
		delete(after.Here, id)
	}
	if !slices.Contains(after.Fatal(), s.Quorum.WitnessVoter) {
		return message.Text{}
	}
	var seconds uint32
	for _, n := range s.Nodes {
		if n.State == pb.NodeState_NODE_STATE_UP { // the report of another may be about a previous share
			seconds = max(seconds, n.Checks.GetFound().GetWitnessLeaseSeconds())
		}
	}
	if seconds == 0 {
		return catalog.FailoverWaitsForUnknownLease.With(cluster.NodeName(s, host))
	}
	return catalog.FailoverWaitsForLock.With(cluster.NodeName(s, host), seconds)
}
