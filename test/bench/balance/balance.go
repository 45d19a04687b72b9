// Package balance benchmarks rebalancing on a synthetic cluster with uneven load. The benchmark of package
// cluster runs it, and so can any program: testing.Benchmark(balance.Rebalance).
package balance

import (
	"fmt"
	"testing"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// The size of the cluster, and the minimum number of migrations in a full rebalance.
const (
	nodes    = 64
	machines = 8000
	full     = 500
)

// Rebalance plans a full rebalance of 64 nodes with 8,000 VMs, a quarter of which cause nearly all the load.
func Rebalance(b *testing.B) {
	s, load := Uneven(nodes, machines)
	moves := 0
	for b.Loop() {
		moves = len(cluster.BalancePlan(s, load, time.UnixMilli(1_800_000_000_000)))
	}
	b.ReportMetric(float64(moves), "moves")
	if moves < full {
		b.Fatalf("the rebalance made %d migrations, want at least %d", moves, full)
	}
}

// Uneven returns a cluster whose VMs are spread evenly by memory but not by load, with rules, preferred
// owners, and reserved capacity for one node loss.
func Uneven(nodes, machines int) (*pb.State, map[uint64]cluster.NodeLoad) {
	s := &pb.State{
		Cluster: &pb.Cluster{
			Id: "c", Format: cluster.Format, Placement: &pb.PlacementSettings{Reserve: 1},
			Balance: &pb.BalanceSettings{Level: pb.BalanceLevel_BALANCE_LEVEL_HIGH},
		},
		Nodes: map[uint64]*pb.Node{}, Groups: map[string]*pb.Group{}, Affinities: map[string]*pb.Affinity{},
		Volumes: map[string]*pb.Volume{"V": {Name: "V", Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{}}},
	}
	load := map[uint64]cluster.NodeLoad{}
	for i := range nodes {
		id := uint64(i + 1)
		s.Nodes[id] = &pb.Node{
			Id: id, Name: fmt.Sprintf("s%02d", id), Epoch: 1, State: pb.NodeState_NODE_STATE_UP,
			Facts: &pb.NodeFacts{MemoryMib: 512 << 10, Cpus: 128},
		}
		s.Volumes["V"].Status[id] = &pb.VolumeStatus{State: "direct"}
		load[id] = cluster.NodeLoad{Machines: map[string]resources.Load{}}
	}
	for i := range machines {
		g := &pb.Group{
			Name: fmt.Sprintf("vm%04d", i), Type: cluster.TypeVM, Volume: "V", Owner: uint64(i%nodes + 1), Epoch: 1, MemoryMib: 2048, Cpus: 2,
			Desire: pb.Desire_DESIRE_STARTED,
		}
		g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: g.Owner, Epoch: 1}
		if i%10 == 0 {
			g.Policy = &pb.GroupPolicy{Preferred: []uint64{g.Owner}}
		}
		s.Groups[g.Name] = g
		use := resources.Load{CPUMilli: 50, MemoryMiB: 1800}
		if g.Owner%4 == 0 {
			use.CPUMilli = int64(500 + i%7*100)
		}
		l := load[g.Owner]
		l.Machines[g.Name], l.Used = use, l.Used.Plus(use)
		load[g.Owner] = l
	}
	for i := 0; i+1 < machines; i += 8 {
		name := fmt.Sprintf("apart%04d", i)
		s.Affinities[name] = &pb.Affinity{
			Name: name, Kind: pb.AffinityKind_AFFINITY_KIND_APART, Hard: i%16 == 0,
			Groups: []string{fmt.Sprintf("vm%04d", i), fmt.Sprintf("vm%04d", i+1)},
		}
	}
	return s, load
}
