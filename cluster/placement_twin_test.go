package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// TestPlacementMatchesReference checks placement on random clusters against a slow reference implementation
// without caches.
func TestPlacementMatchesReference(t *testing.T) {
	placed := 0
	stuck := 0
	short := 0
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 7))
		s := randomCluster(r)
		now := time.UnixMilli(1_800_000_000_000)
		in := Input{Now: now, WallMS: now.UnixMilli(), State: s, Holdings: HoldingsOf(s), Self: 1, Term: 1}
		got := map[string]uint64{}
		for _, c := range NewController(normal).reassignGroups(in) {
			got[c.GetGroupAssign().Name] = c.GetGroupAssign().To
		}
		tw := &twin{s: s, wallMS: in.WallMS, moved: map[string]uint64{}, lost: map[uint64]bool{}}
		for _, g := range tw.homeless() {
			to := tw.place(g)
			if to != 0 {
				tw.moved[g.Name] = to
				placed++
			} else {
				stuck++
			}
			if got[g.Name] != to {
				t.Fatalf("seed %d: %s is placed on node %d, want %d as in the reference\n%v", seed, g.Name, got[g.Name], to, s)
			}
		}
		if len(got) != len(tw.moved) {
			t.Fatalf("seed %d: %d groups move, want %d as in the reference", seed, len(got), len(tw.moved))
		}
		want := twinShortages(s, in.WallMS)
		var have []string
		for _, x := range Shortages(s, in.Holdings, nil, in.WallMS) {
			have = append(have, fmt.Sprint(x.Lost, x.Count, x.MemoryMib))
		}
		if !slices.Equal(have, want) {
			t.Fatalf("seed %d: the shortages are %v, by the twin %v\n%v", seed, have, want, s)
		}
		short += len(want)
	}
	t.Logf("%d groups placed, %d for which there was no node, %d shortages", placed, stuck, short)
	if placed < 500 || stuck < 100 || short < 100 {
		t.Errorf("the random clusters gave %d placed groups, %d without a node and %d shortages; want at least 500, 100 and 100",
			placed, stuck, short)
	}
}

// randomCluster returns a random cluster with some lost nodes and rules of every kind.
func randomCluster(r *rand.Rand) *pb.State {
	s := &pb.State{
		Cluster: &pb.Cluster{Id: "c", Format: Format, Placement: &pb.PlacementSettings{}}, Nodes: map[uint64]*pb.Node{},
		Groups: map[string]*pb.Group{}, Volumes: map[string]*pb.Volume{}, Affinities: map[string]*pb.Affinity{},
	}
	if r.IntN(2) == 0 {
		s.Cluster.Placement.CpuPercent = uint32(100 * (1 + r.IntN(3)))
	}
	if r.IntN(3) == 0 {
		s.Cluster.Placement.MemoryPercent = uint32(50 + r.IntN(100))
	}
	s.Cluster.Placement.Reserve = uint32(1 + r.IntN(2))
	nodes := 2 + r.IntN(5)
	for i := range nodes {
		s.Nodes[uint64(i+1)] = randomNode(r, i)
	}
	for _, name := range []string{"V1", "V2"} {
		v := &pb.Volume{Name: name, Coordinator: 1, Status: map[uint64]*pb.VolumeStatus{}}
		for id := range uint64(nodes) {
			v.Status[id+1] = &pb.VolumeStatus{State: []string{"direct", "direct", "direct", "redirected", "paused", PathLost, "offline"}[r.IntN(7)]}
		}
		s.Volumes[name] = v
	}
	s.Disks = map[string]*pb.Disk{"naa.1": {Id: "naa.1", Name: "Cluster Disk 1"}, "naa.2": {Id: "naa.2", Name: "Cluster Disk 2"}}
	node := func() uint64 { return uint64(1 + r.IntN(nodes)) }
	var names []string
	for i := range 4 + r.IntN(16) {
		g := randomGroup(r, i, node)
		names = append(names, g.Name)
		s.Groups[g.Name] = g
	}
	for i := range r.IntN(4) {
		a := &pb.Affinity{Name: fmt.Sprintf("r%d", i), Kind: pb.AffinityKind(1 + r.IntN(2))}
		a.Hard = r.IntN(2) == 0
		if together(a) {
			a.Node = node()
			for _, b := range s.Affinities { // a group is in one such rule at most
				a.Hard = a.Hard && !together(b)
			}
		}
		for _, at := range r.Perm(len(names))[:2+r.IntN(3)] {
			a.Groups = append(a.Groups, names[at])
		}
		slices.Sort(a.Groups)
		s.Affinities[a.Name] = a
	}
	return s
}

// randomNode returns a random node for the given index. The first node is always up.
func randomNode(r *rand.Rand, i int) *pb.Node {
	id := uint64(i + 1)
	n := &pb.Node{
		Id: id, Name: fmt.Sprintf("s%d", id), Epoch: 3, State: pb.NodeState_NODE_STATE_UP,
		Facts: &pb.NodeFacts{MemoryMib: uint64(1024 * (2 + r.IntN(6))), Cpus: uint64(2 + r.IntN(6))},
	}
	switch {
	case i > 0 && r.IntN(4) == 0:
		n.State, n.Fence = pb.NodeState_NODE_STATE_DOWN, &pb.Fence{Epoch: 3, DoneMs: 5}
	case i > 0 && r.IntN(8) == 0:
		n.Drain = &pb.Drain{SinceMs: 5}
	case i > 0 && r.IntN(10) == 0:
		n.Leaving = true
	}
	if r.IntN(8) == 0 {
		n.QuarantinedMs = 5
	}
	if r.IntN(3) == 0 {
		n.Facts.UnreachedDisks = []string{"naa.1", "naa.2"}[r.IntN(2):]
	}
	return n
}

// randomGroup returns a VM, or occasionally a group of resources with its own disk.
func randomGroup(r *rand.Rand, i int, node func() uint64) *pb.Group {
	g := &pb.Group{
		Name: fmt.Sprintf("g%02d", i), Type: "vm", Volume: []string{"V1", "V2"}[r.IntN(2)], Owner: node(), Epoch: 2,
		MemoryMib: uint64(256 * (1 + r.IntN(8))), Cpus: uint32(r.IntN(4)), Desire: pb.Desire_DESIRE_STARTED,
	}
	g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Node: g.Owner, Epoch: 2}
	switch r.IntN(8) {
	case 0:
		g.Desire, g.Status.State = pb.Desire_DESIRE_STOPPED, pb.GroupState_GROUP_STATE_OFFLINE
	case 1:
		g.Status.State, g.Restarts = pb.GroupState_GROUP_STATE_FAILED, maxRestarts
	}
	if r.IntN(10) == 0 {
		g.Type, g.Volume = TypeRole, ""
		g.Resources = []*pb.Resource{
			{Name: "data", Type: resources.TypeDisk, Settings: map[string]string{"lun": fmt.Sprint("Cluster Disk ", 1+r.IntN(2))}},
		}
	}
	if r.IntN(2) == 0 {
		g.Policy = &pb.GroupPolicy{Priority: pb.Priority(r.IntN(4))}
		if r.IntN(2) == 0 {
			g.Policy.Preferred = []uint64{node()}
		}
		if r.IntN(3) == 0 {
			g.Policy.Possible = slices.Compact(slices.Sorted(slices.Values([]uint64{node(), node(), g.Owner})))
		}
	}
	if r.IntN(6) == 0 {
		g.Failovers = []*pb.Failover{{AtMs: 1_800_000_000_000 - int64(r.IntN(10))*3600_000, From: node()}}
	}
	return g
}

// twin is the slow reference implementation of placement.
type twin struct {
	s      *pb.State
	wallMS int64
	moved  map[string]uint64
	lost   map[uint64]bool // nodes that are treated as lost although they are up
}

func (w *twin) dead(id uint64) bool {
	return w.lost[id] || w.s.Nodes[id].State == pb.NodeState_NODE_STATE_DOWN
}

// homeless returns the groups to place: those of dead nodes, and those that failed too often on their node.
func (w *twin) homeless() []*pb.Group {
	var on, off []*pb.Group
	for _, priority := range [][]pb.Priority{
		{pb.Priority_PRIORITY_HIGH}, {pb.Priority_PRIORITY_MEDIUM}, {pb.Priority_PRIORITY_LOW, pb.Priority_PRIORITY_NO_AUTO_START},
	} {
		for _, name := range sortedKeys(w.s.Groups) {
			g := w.s.Groups[name]
			if !slices.Contains(priority, g.Policy.GetPriority()) {
				continue
			}
			failed := g.Restarts >= maxRestarts && g.Desire == pb.Desire_DESIRE_STARTED && g.Status.State == pb.GroupState_GROUP_STATE_FAILED
			recent := 0
			for _, f := range g.Failovers {
				if f.AtMs > w.wallMS-6*3600_000 {
					recent++
				}
			}
			goesOn := failed && (recent < max(1, len(w.s.Nodes)-1) || g.Type == TypeRole && !w.reaches(g, g.Owner))
			switch {
			case !w.dead(g.Owner) && !goesOn:
				continue
			case g.Desire == pb.Desire_DESIRE_STARTED:
				on = append(on, g)
			default:
				off = append(off, g)
			}
		}
	}
	return append(on, off...)
}

// where returns the node that a group is on or assigned to, or 0 if the group is off or its node is lost.
func (w *twin) where(g *pb.Group) uint64 {
	if to := w.moved[g.Name]; to != 0 {
		return to
	}
	if g.Desire != pb.Desire_DESIRE_STARTED && g.Status.State == pb.GroupState_GROUP_STATE_OFFLINE || w.lost[g.Owner] {
		return 0
	}
	return g.Owner
}

// given returns the capacity that a node's groups use.
func (w *twin) given(id uint64) (memory, cpus, groups uint64) {
	for _, g := range w.s.Groups {
		at := g.Owner
		if to := w.moved[g.Name]; to != 0 {
			at = to
		}
		if at != id {
			continue
		}
		if g.Desire == pb.Desire_DESIRE_STARTED {
			memory, cpus = memory+g.MemoryMib, cpus+uint64(g.Cpus)
		}
		if g.Desire == pb.Desire_DESIRE_STARTED || w.moved[g.Name] != 0 {
			groups++
		}
	}
	return memory, cpus, groups
}

// scores returns a node's scores for a group. The first score that differs decides between two nodes.
func (w *twin) scores(g *pb.Group, id uint64) (scores []int64, fits, room bool) {
	n := w.s.Nodes[id]
	if w.dead(id) || n.Leaving || n.Drain != nil {
		return nil, false, true
	}
	if p := g.Policy.GetPossible(); len(p) > 0 && !slices.Contains(p, id) {
		return nil, false, true
	}
	if !w.reaches(g, id) {
		return nil, false, true
	}
	wishes, barred := w.wishes(g, id)
	if barred {
		return nil, false, true
	}
	memory, cpus, groups := w.given(id)
	for _, a := range w.s.Affinities {
		if !together(a) || !slices.Contains(a.Groups, g.Name) {
			continue
		}
		if at := w.keptAt(a, g); at != 0 && at != id {
			return nil, false, true
		} else if at != 0 {
			continue
		}
		for _, name := range a.Groups {
			other := w.s.Groups[name]
			if name == g.Name || other.Desire != pb.Desire_DESIRE_STARTED || w.is(other) == id {
				continue
			}
			if !w.canCome(other, id) {
				return nil, false, true
			}
			memory = memory + other.MemoryMib
			cpus = cpus + uint64(other.Cpus)
			groups = groups + 1
		}
	}
	percent := uint64(w.s.Cluster.Placement.MemoryPercent)
	if percent == 0 {
		percent = 100
	}
	limit := n.Facts.MemoryMib * percent / 100
	if g.Desire == pb.Desire_DESIRE_STARTED {
		if memory+g.MemoryMib > limit {
			return nil, false, false
		}
		if p := uint64(w.s.Cluster.Placement.CpuPercent); p > 0 && g.Cpus > 0 && cpus+uint64(g.Cpus) > n.Facts.Cpus*p/100 {
			return nil, false, false
		}
	}
	return append(wishes, int64(limit)-int64(memory), -int64(groups), -int64(id)), true, true
}

// wishes returns the placement preference scores of a node for a group, regardless of capacity. barred is
// true if a strict rule excludes the node.
func (w *twin) wishes(g *pb.Group, id uint64) (scores []int64, barred bool) {
	var apart, beside, failed int64
	for _, a := range w.s.Affinities {
		if !slices.Contains(a.Groups, g.Name) {
			continue
		}
		for _, name := range a.Groups {
			if name == g.Name || w.where(w.s.Groups[name]) != id {
				continue
			}
			barred = barred || a.Hard && !together(a)
			if a.Kind == pb.AffinityKind_AFFINITY_KIND_APART {
				apart++
			} else {
				beside++
			}
		}
	}
	for _, f := range g.Failovers {
		if f.From == id && f.AtMs > w.wallMS-6*3600_000 {
			failed = 1
		}
	}
	preferred := int64(-1000)
	if i := slices.Index(g.Policy.GetPreferred(), id); i >= 0 {
		preferred = int64(-i)
	}
	last := int64(0)
	if w.s.Nodes[id].QuarantinedMs != 0 {
		last = 1
	}
	return []int64{-failed, -last, -apart, preferred, beside}, barred
}

// is returns the node that a group is on or moving to, whatever that node's state.
func (w *twin) is(g *pb.Group) uint64 {
	if to := w.moved[g.Name]; to != 0 {
		return to
	}
	return g.Owner
}

// well reports whether a group that should run can stay on its node.
func (w *twin) well(g *pb.Group) bool {
	n := w.s.Nodes[g.Owner]
	return w.moved[g.Name] != 0 || !w.dead(g.Owner) && !n.Leaving && n.Drain == nil && g.Restarts < maxRestarts
}

// requiredNode returns the node that a group must run on because of an affinity rule, or 0 if no group of the
// rule is placed yet.
func (w *twin) keptAt(a *pb.Affinity, g *pb.Group) uint64 {
	var placed, last, first uint64
	for _, name := range slices.Backward(a.Groups) {
		other := w.s.Groups[name]
		switch {
		case name == g.Name || other.Desire != pb.Desire_DESIRE_STARTED || !w.well(other):
		case w.moved[name] != 0:
			placed = w.moved[name]
		case other.Owner == a.Node:
			last = a.Node
		default:
			first = other.Owner
		}
	}
	for _, at := range []uint64{placed, last, first} {
		if at != 0 {
			return at
		}
	}
	return 0
}

// canCome reports whether a group could follow another group to a node, regardless of capacity.
func (w *twin) canCome(g *pb.Group, id uint64) bool {
	if p := g.Policy.GetPossible(); len(p) > 0 && !slices.Contains(p, id) {
		return false
	}
	_, barred := w.wishes(g, id)
	return !barred && w.reaches(g, id)
}

// reaches reports whether a node has a path to a group's volume or LUN.
func (w *twin) reaches(g *pb.Group, id uint64) bool {
	if g.Volume != "" {
		return slices.Contains([]string{"direct", "redirected", "paused"}, w.s.Volumes[g.Volume].Status[id].State)
	}
	lun := strings.Replace(g.Resources[0].Settings["lun"], "Cluster Disk ", "naa.", 1)
	return !slices.Contains(w.s.Nodes[id].Facts.UnreachedDisks, lun)
}

// place returns the node for a group, or 0.
func (w *twin) place(g *pb.Group) uint64 {
	var best uint64
	var bestScores []int64
	for _, id := range sortedIDs(w.s.Nodes) {
		if w.s.Nodes[id].State == pb.NodeState_NODE_STATE_UP && !w.lost[id] && id == g.Owner && g.Restarts >= maxRestarts {
			continue // the group failed on this node
		}
		if scores, fits, _ := w.scores(g, id); fits && (best == 0 || slices.Compare(scores, bestScores) > 0) {
			best, bestScores = id, scores
		}
	}
	return best
}

// twinShortages returns the node failures for which capacity is lacking.
func twinShortages(s *pb.State, wallMS int64) (out []string) {
	var up []uint64
	for _, id := range sortedIDs(s.Nodes) {
		if n := s.Nodes[id]; n.State == pb.NodeState_NODE_STATE_UP && !n.Leaving {
			up = append(up, id)
		}
	}
	try := func(lost ...uint64) {
		if len(lost) >= len(up) && len(lost) > 0 {
			return
		}
		w := &twin{s: s, wallMS: wallMS, moved: map[string]uint64{}, lost: map[uint64]bool{}}
		for _, id := range lost {
			w.lost[id] = true
		}
		count, memory := 0, uint64(0)
		for _, g := range w.homeless() {
			if !w.dead(g.Owner) || g.Desire != pb.Desire_DESIRE_STARTED || g.Policy.GetPriority() == pb.Priority_PRIORITY_NO_AUTO_START {
				continue
			}
			if to := w.place(g); to != 0 {
				w.moved[g.Name] = to
				continue
			}
			for _, id := range sortedIDs(s.Nodes) {
				if _, _, room := w.scores(g, id); !room {
					count, memory = count+1, memory+g.MemoryMib
					break
				}
			}
		}
		if count > 0 && len(out) < maxShortages {
			out = append(out, fmt.Sprint(lost, count, memory))
		}
	}
	try()
	if len(out) > 0 {
		return out
	}
	for i, a := range up {
		if s.Cluster.Placement.Reserve == 1 {
			try(a)
			continue
		}
		for _, b := range up[i+1:] {
			try(a, b)
		}
	}
	return out
}
