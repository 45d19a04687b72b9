package cluster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
)

// Assumptions of the estimate of a shutdown.
const (
	// assumedSaveRate, in MiB/s, is about what one link of 1 Gbit/s to the SAN carries. It applies until a shutdown was measured.
	assumedSaveRate = 100
	// waveOverhead is the time for the commits and the polls of one wave.
	waveOverhead = 500 * time.Millisecond
	// assumedStopTime is how long a guest takes to shut down, unless its timeout is shorter.
	assumedStopTime = 30 * time.Second
)

// wave has groups that go down at the same time, sorted by name. Waves of lower order go first.
type wave struct {
	order  int
	groups []*pb.Group
}

// RunningInShutdown returns the groups that a shutdown has yet to see stopped, sorted by name. Those of a node that is down have
// ended with it.
func RunningInShutdown(s *pb.State) []*pb.Group {
	return (&Database{s: s}).groupsMatching(func(g *pb.Group) bool {
		return g.Type != TypeCluster && s.Nodes[g.Owner].GetState() == pb.NodeState_NODE_STATE_UP && mayHaveProcess(g) &&
			g.Status.GetEpoch() == g.Epoch
	})
}

// shutdownWaves orders the running groups in reverse of their starts: low priorities first, and each group before those that it
// starts after, whatever their priorities.
func shutdownWaves(s *pb.State) []wave {
	dependents := map[string][]*pb.Group{}
	for _, g := range s.Groups {
		for _, name := range g.Policy.GetAfter() {
			dependents[name] = append(dependents[name], g)
		}
	}
	orders := map[string]int{}
	var orderOf func(g *pb.Group) int // the recursion ends, because checkAfter refuses cycles
	orderOf = func(g *pb.Group) int {
		order, known := orders[g.Name]
		if !known {
			order = -priorityRank(g) * len(s.Groups) // leaves room for the longest chain within a priority
			for _, dependent := range dependents[g.Name] {
				order = max(order, orderOf(dependent)+1)
			}
			orders[g.Name] = order
		}
		return order
	}
	byOrder := map[int][]*pb.Group{}
	for _, g := range RunningInShutdown(s) {
		byOrder[orderOf(g)] = append(byOrder[orderOf(g)], g)
	}
	var waves []wave
	for _, order := range slices.Sorted(maps.Keys(byOrder)) {
		waves = append(waves, wave{order, byOrder[order]})
	}
	return waves
}

// savesInShutdown reports whether a shutdown saves a group. A VM that a fault has paused cannot write its state.
func savesInShutdown(g *pb.Group, stop bool) bool {
	return !stop && g.Type == TypeVM && (g.Status.GetState() != pb.GroupState_GROUP_STATE_PAUSED || pausedOnRequest(g))
}

// briefOps end well within savePatience, or when a shutdown begins.
var briefOps = controlOps | setOf(opStart, opSave, opMigration, opStorageMove, opCheckpoint)

// saveIsHeldUp reports whether a shutdown that begins now would stop a VM after savePatience, because its save is refused.
func saveIsHeldUp(s *pb.State, g *pb.Group) bool {
	return slices.ContainsFunc(activities(s, g.Name), func(a activity) bool {
		return !a.idle && !briefOps.has(a.op) && a.overlap(opSave) == Refused
	})
}

// measuredSaveRate returns the MiB of memory per second that a complete shutdown has saved, or 0 if it has stopped a VM, which
// takes a time that does not depend on memory.
func measuredSaveRate(s *pb.State) uint64 {
	var memoryMiB uint64
	for _, g := range s.Groups {
		if g.HeldByShutdown && g.Type == TypeVM {
			memoryMiB += g.MemoryMib
			if g.Saved == nil {
				return 0
			}
		}
	}
	x := shutdownOf(s)
	if memoryMiB == 0 {
		return 0
	}
	savingMS := max(x.TookMs-int64(x.Waves)*waveOverhead.Milliseconds(), x.TookMs/2, 1)
	return max(memoryMiB*1000/uint64(savingMS), 1)
}

// ShutdownPlan is the forecast of a shutdown.
type ShutdownPlan struct {
	Waves []ShutdownWave
	// Longest applies if every save fails at its end, and every guest uses all of its shutdown timeout.
	Estimate, Longest time.Duration
	// SaveRate is in MiB of memory per second. Measured is false if it is an assumption.
	SaveRate uint64
	Measured bool
}

// ShutdownWave lists the groups that go down at the same time.
type ShutdownWave struct {
	Saved, Stopped []string
	MemoryMiB      uint64
	Estimate       time.Duration
}

// PlanShutdown forecasts a shutdown that begins now. stopTime returns the shutdown timeout of a group.
func PlanShutdown(s *pb.State, stop bool, stopTime func(name string) time.Duration) ShutdownPlan {
	p := ShutdownPlan{SaveRate: cmp.Or(s.Cluster.GetSaveRate(), assumedSaveRate), Measured: s.Cluster.GetSaveRate() != 0}
	var saving, begins, beginsAtWorst time.Duration
	for _, w := range shutdownWaves(s) {
		var out ShutdownWave
		var stopping, timeout time.Duration
		for _, g := range w.groups {
			var waits time.Duration
			endsSaved := g.Saving != nil && g.Saving.To == 0 // a quick migration is cancelled
			saves := endsSaved || g.Desire == pb.Desire_DESIRE_STARTED && savesInShutdown(g, stop)
			if saves && saveIsHeldUp(s, g) {
				saves = false
				waits = savePatience
			}
			timeout = max(timeout, waits+stopTime(g.Name))
			if saves {
				out.Saved = append(out.Saved, g.Name)
				out.MemoryMiB += g.MemoryMib
			} else {
				out.Stopped = append(out.Stopped, g.Name)
				stopping = max(stopping, waits+min(stopTime(g.Name), assumedStopTime))
			}
		}
		own := time.Duration(out.MemoryMiB*1000/p.SaveRate) * time.Millisecond
		saving += own // waves that overlap share the SAN
		out.Estimate = waveOverhead + max(own, stopping)
		p.Estimate = max(p.Estimate, begins+out.Estimate, saving+waveOverhead)
		p.Longest = max(p.Longest, max(beginsAtWorst+own, saving)+waveOverhead+timeout)
		begins += min(out.Estimate, wavePatience)
		beginsAtWorst += min(waveOverhead+own+timeout, wavePatience)
		p.Waves = append(p.Waves, out)
	}
	return p
}
