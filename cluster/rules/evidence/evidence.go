// Package evidence has the rules for the reports on which the cluster's verdict rests: how often they are made, when they are too old,
// and what they must cover. It is pure.
//
// It is used by cluster, which stores the reports, by node/observe/checker, which makes them, and by cluster/rules/promise.
package evidence

import (
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// RenewEvery is how often a node repeats a report that has not changed. A change is reported at once.
	RenewEvery = 5 * time.Minute
	// MaxAge is the age at which a report no longer counts.
	MaxAge = 3 * RenewEvery
	// FullPercent is the usage from which a disk, a volume or a target is nearly full.
	FullPercent = 90
)

// Wanted returns the files and CPU models that each node must look for, sorted.
func Wanted(s *pb.State) (files, cpuModels []string) {
	fileSet, modelSet := map[string]bool{}, map[string]bool{}
	for _, g := range s.Groups {
		for _, path := range g.Check.GetFiles() {
			fileSet[path] = true
		}
		fileSet[g.Check.GetMedium()] = true
		modelSet[g.Check.GetCpuModel()] = true
	}
	delete(fileSet, "")
	delete(modelSet, "")
	return slices.Sorted(maps.Keys(fileSet)), slices.Sorted(maps.Keys(modelSet))
}

// NeedsOfNode reports whether a VM needs a file or a CPU model that a node may lack.
func NeedsOfNode(g *pb.Group) bool { return len(g.Check.GetFiles()) > 0 || g.Check.GetCpuModel() != "" }

// Lacking returns the first file or CPU model that a VM needs and a node has reported as missing.
func Lacking(g *pb.Group, n *pb.Node) message.Text {
	found := n.GetChecks().GetFound()
	for _, path := range g.Check.GetFiles() {
		if LacksFile(n, path) {
			return catalog.NodeLacksFile.With(n.Name, path)
		}
	}
	if known, checked := found.GetCpuModels()[g.Check.GetCpuModel()]; checked && !known {
		return catalog.NodeLacksCPUModel.With(n.Name, g.Check.CpuModel)
	}
	return message.Text{}
}

// LacksFile reports whether a node has looked for a file in vain.
func LacksFile(n *pb.Node, path string) bool {
	present, checked := n.GetChecks().GetFound().GetFiles()[path]
	return checked && !present
}

// OfReplica returns the standby's result for a replica, or nil if there is none since the last failover.
func OfReplica(r *pb.Replica) *pb.ReplicaCheck {
	if r.Check.GetGeneration() != r.Generation {
		return nil
	}
	return r.Check
}
