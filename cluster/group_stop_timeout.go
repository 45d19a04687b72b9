package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
)

// NeverCut is the shutdown timeout of a stop that never cuts the power. As a timeout, it also holds on nodes of earlier versions.
const NeverCut = 100 * 365 * 24 * time.Hour

// NeverCuts reports whether a VM's latest stop waits for the guest without a timeout.
func NeverCuts(g *pb.Group) bool { return g.GetStopTimeoutMs() >= NeverCut.Milliseconds() }

// stopTimeout returns the shutdown timeout in a VM's settings, as its owner has reported it, or 0.
func stopTimeout(g *pb.Group) time.Duration {
	return time.Duration(g.Status.GetSize().GetStopTimeoutMs()) * time.Millisecond
}
