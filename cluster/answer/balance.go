package answer

import (
	"time"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message/messagepb"
)

// Balance describes the load-balancing settings and the load of each node.
func Balance(s *pb.State, load map[uint64]cluster.NodeLoad, now time.Time) *apipb.BalanceInfo {
	set := s.Cluster.GetBalance()
	out := &apipb.BalanceInfo{
		Level: cluster.BalanceLevelOf(set.GetLevel()), Hours: cluster.BalanceHoursOf(set.GetHours()),
		AfterMs: cluster.BalanceAfter(set).Milliseconds(), Open: cluster.BalanceOpen(set, now),
	}
	for _, r := range set.GetRules() {
		out.Rules = append(out.Rules, cluster.BalanceRuleOf(r))
	}
	for _, n := range cluster.SortedNodes(s) {
		info := &apipb.NodeLoad{Node: n.Name, Cpus: n.Facts.GetCpus(), MemoryMib: n.Facts.GetMemoryMib(), Classes: n.Classes}
		if l, known := load[n.Id]; known {
			info.Known = true
			info.Load = Load(l)
			info.Loaded = l.Loaded(n)
		}
		out.Nodes = append(out.Nodes, info)
	}
	return out
}

// Move describes a migration proposed by the balancer.
func Move(s *pb.State, mv cluster.BalanceMove) *apipb.BalanceMove {
	why := mv.CodedWhy.Or(mv.Why)
	return &apipb.BalanceMove{
		Group: mv.Group, From: cluster.NodeName(s, mv.From), To: cluster.NodeName(s, mv.To), Why: why.String(),
		CodedWhy: messagepb.Of(why), Rule: mv.Rule,
	}
}
