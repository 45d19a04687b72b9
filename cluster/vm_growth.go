package cluster

import (
	"slices"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/resources"
)

// CheckGrowth returns an error if a running VM cannot have that much memory and that many vCPUs on its node: if the node lacks the
// capacity, or if the cluster protects a reserve that the VM would use.
func CheckGrowth(s *pb.State, name string, memoryMiB uint64, cpus uint32) error {
	g := s.Groups[name]
	if g == nil {
		return nil
	}
	more := resources.Need{Group: name, MemoryMiB: memoryMiB - min(memoryMiB, g.MemoryMib), CPUs: uint64(cpus - min(cpus, g.Cpus))}
	if more.MemoryMiB+more.CPUs == 0 {
		return nil
	}
	owner := slices.DeleteFunc(Candidates(s), func(c resources.Candidate) bool { return c.ID != g.Owner })
	for i := range owner {
		owner[i].Up = true
		owner[i].SetUnfit(message.Text{}) // the VM already runs there
	}
	if p := resources.Place(more, owner); p.Node == 0 && len(p.Rejected) > 0 {
		return catalog.CannotGrowOnNode.Err(name, p.Rejected[0].Node, p.Rejected[0].CodedWhy.Or(p.Rejected[0].Why))
	}
	if p := s.Cluster.GetPlacement(); !p.GetRefuse() || p.Reserve == 0 {
		return nil
	}
	grown := proto.CloneOf(s)
	g = grown.Groups[name]
	g.MemoryMib = g.MemoryMib + more.MemoryMiB
	g.Cpus = g.Cpus + uint32(more.CPUs)
	g.Next = nil
	if short := Shortages(grown, HoldingsOf(grown), nil, 0); len(short) > 0 {
		return catalog.GrowthUsesReserve.Err(name, reserveWords(s), DescribeShortage(grown, short[0]))
	}
	return nil
}
