package cluster

import (
	"time"

	pb "quorate/cluster/clusterpb"
)

// Each time in the database is from some node's wall clock, which may have been wrong by years. A time in the future must not hold
// anything up until then, and nothing is destroyed only because a clock says that it is old.

// ClockSkew is the tolerated difference between the clocks of two nodes.
const ClockSkew = time.Hour

// clockFormat is the first database format in which Apply allows for wrong clocks.
const clockFormat = 17

// inFuture reports whether a stored time cannot be from the same clock as now.
func inFuture(atMs, nowMs int64) bool { return atMs > nowMs+ClockSkew.Milliseconds() }

// knownInFuture is inFuture for rules that Apply uses, on which all versions must agree.
func knownInFuture(s *pb.State, atMs, nowMs int64) bool {
	return FormatOf(s) >= clockFormat && inFuture(atMs, nowMs)
}

// inPeriod reports whether a stored time is within the period that ends now.
func inPeriod(s *pb.State, atMs, nowMs int64, period time.Duration) bool {
	return atMs > nowMs-period.Milliseconds() && !knownInFuture(s, atMs, nowMs)
}

// withNewestRules is the state for exported functions that have none, and are not used by Apply.
var withNewestRules = &pb.State{Cluster: &pb.Cluster{Format: Format}}
