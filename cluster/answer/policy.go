package answer

import (
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

// Rule describes an affinity rule.
func Rule(s *pb.State, a *pb.Affinity) *apipb.RuleInfo {
	broken := cluster.Broken(s, a)
	out := &apipb.RuleInfo{
		Name: a.Name, Kind: "apart", Strict: a.Hard, Groups: a.Groups, Broken: broken.String(),
		CodedBroken: messagepb.Of(broken),
	}
	if a.Kind == pb.AffinityKind_AFFINITY_KIND_TOGETHER {
		out.Kind = "together"
	}
	return out
}

// Policy describes a group's policy, including the number of failovers used.
func Policy(s *pb.State, g *pb.Group) *apipb.PolicyInfo {
	if g.Type == cluster.TypeCluster {
		return nil
	}
	times, period, limited := cluster.FailoverLimit(s, g)
	out := &apipb.PolicyInfo{
		Priority: cluster.PriorityOf(g.Policy.GetPriority()), Failback: cluster.FailbackOf(g.Policy), Away: cluster.NodeName(s, g.Away),
		Failovers: uint32(cluster.Failovers(s, g, time.Now().UnixMilli())), FailoverPeriodMs: period.Milliseconds(),
		Rules: cluster.RulesOf(s, g.Name), After: g.Policy.GetAfter(), AfterDelayMs: g.Policy.GetAfterDelayMs(),
	}
	if limited {
		out.MaxFailovers = uint32(times)
	}
	for _, id := range g.Policy.GetPreferred() {
		out.Preferred = append(out.Preferred, cluster.NodeNamed(s, id))
	}
	for _, id := range g.Policy.GetPossible() {
		out.Possible = append(out.Possible, cluster.NodeNamed(s, id))
	}
	return out
}
