package answer

import (
	"maps"
	"slices"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Shutdown describes the cluster's shutdown, or returns nil if there is none.
func Shutdown(s *pb.State) *apipb.ShutdownInfo {
	x := s.GetCluster().GetShutdown()
	if x == nil {
		return nil
	}
	out := &apipb.ShutdownInfo{State: "stopping", Why: x.Why, SinceMs: x.SinceMs, TookMs: x.TookMs}
	switch {
	case x.Phase > pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN:
		out.State = "starting"
		return out
	case x.Phase == pb.ShutdownPhase_SHUTDOWN_PHASE_DOWN:
		out.State = "down"
	}
	for _, g := range cluster.RunningInShutdown(s) {
		out.Running = append(out.Running, g.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(s.Groups)) {
		_, runs := slices.BinarySearch(out.Running, name)
		switch g := s.Groups[name]; {
		case !g.HeldByShutdown || runs:
		case g.Saved != nil:
			out.Saved = append(out.Saved, name)
		default:
			out.Stopped = append(out.Stopped, name)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(x.Awaited)) {
		if n := s.Nodes[id]; n != nil {
			out.Awaited = append(out.Awaited, n.Name)
		}
	}
	return out
}

// ShutdownPlan converts the forecast of a shutdown.
func ShutdownPlan(p cluster.ShutdownPlan) *apipb.ShutdownPlanResponse {
	out := &apipb.ShutdownPlanResponse{
		EstimateMs: p.Estimate.Milliseconds(), LongestMs: p.Longest.Milliseconds(), SaveRate: p.SaveRate, Measured: p.Measured,
	}
	for _, w := range p.Waves {
		out.Waves = append(out.Waves,
			&apipb.ShutdownWave{Saved: w.Saved, Stopped: w.Stopped, MemoryMib: w.MemoryMiB, EstimateMs: w.Estimate.Milliseconds()})
	}
	return out
}

func shutdownProblem(x *apipb.ShutdownInfo, add problemAdder) {
	switch x.GetState() {
	case "stopping":
		add("", catalog.ClusterShuttingDown.With(reason(message.Plain(x.Why)), message.ListOf(x.Running, ", ")))
	case "down":
		add("", catalog.ClusterIsShutDown.With(reason(message.Plain(x.Why)), message.ListOf(x.Awaited, ", ")))
	}
}
