package cluster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/resources"
)

// TestBalanceMatchesReference checks load balancing on random clusters against a slow reference
// implementation that recomputes all sums for each move.
func TestBalanceMatchesReference(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	spread := 0
	ruled := 0
	none := 0
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 11))
		s := randomCluster(r)
		load := randomLoad(r, s)
		var got []string
		for _, m := range BalancePlan(s, load, now) {
			got = append(got, fmt.Sprintf("%s %d>%d %s", m.Group, m.From, m.To, m.Rule))
			if m.Rule != "" {
				ruled++
			} else {
				spread++
			}
		}
		w := &balanceTwin{twin: &twin{s: s, wallMS: now.UnixMilli(), moved: map[string]uint64{}, lost: map[uint64]bool{}}, load: load}
		want := w.plan()
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: planned is\n%q, by the twin\n%q\n%v\n%v", seed, got, want, s, load)
		}
		if len(want) == 0 {
			none++
		}
	}
	t.Logf("%d moves for the load, %d by rules, %d clusters without any", spread, ruled, none)
	if spread < 500 || ruled < 80 || none > 4500 {
		t.Errorf("the random clusters gave %d moves for load, %d by rules and %d clusters without a move; "+
			"want at least 500, at least 80 and at most 4500", spread, ruled, none)
	}
}

// randomLoad adds random load-balancing settings and loads to a random cluster.
func randomLoad(r *rand.Rand, s *pb.State) map[uint64]NodeLoad {
	s.Cluster.Balance = &pb.BalanceSettings{Level: pb.BalanceLevel(r.IntN(5))}
	s.Cluster.Placement.Reserve = uint32(max(0, r.IntN(5)-3))
	for i := range r.IntN(3) {
		s.Cluster.Balance.Rules = append(s.Cluster.Balance.Rules, &pb.BalanceRule{
			Name: fmt.Sprintf("b%d", i), Machines: fmt.Sprintf("g%d*", r.IntN(2)), Measure: pb.BalanceMeasure(1 + r.IntN(3)), Under: r.IntN(4) == 0,
			Percent: uint32(20 + r.IntN(60)), ForMs: 60_000, Class: []string{"big", "quiet"}[r.IntN(2)],
		})
	}
	out := map[uint64]NodeLoad{}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		if r.IntN(3) == 0 {
			n.Classes = []string{[]string{"big", "quiet"}[r.IntN(2)]}
		}
		if r.IntN(12) > 0 {
			out[id] = NodeLoad{
				Used: resources.Load{CPUMilli: int64(r.IntN(400)), MemoryMiB: int64(r.IntN(400))}, Machines: map[string]resources.Load{},
			}
		}
	}
	for _, name := range sortedKeys(s.Groups) {
		g := s.Groups[name]
		l, known := out[g.Owner]
		if !known || r.IntN(12) == 0 {
			continue
		}
		if n := s.Nodes[1+uint64(r.IntN(len(s.Nodes)))]; r.IntN(8) == 0 && n.Drain != nil {
			n.Drain.Away = append(n.Drain.Away, name)
		}
		if r.IntN(10) == 0 {
			g.BalancedMs = 1_800_000_000_000 - int64(r.IntN(120))*60_000
		}
		use := resources.Load{CPUMilli: int64(r.IntN(1 + int(g.Cpus)*1000)), MemoryMiB: int64(r.IntN(int(g.MemoryMib)))}
		l.Machines[name] = use
		l.Used = l.Used.Plus(use)
		if r.IntN(4) == 0 {
			l.CPUStalled, l.MemoryStalled = int64(r.IntN(600)), int64(r.IntN(300))
		}
		out[g.Owner] = l
	}
	return out
}

// balanceTwin is the slow reference implementation of load balancing.
type balanceTwin struct {
	*twin
	load map[uint64]NodeLoad
	// made are the planned migrations, those caused by rules first.
	made []twinMove
}

type twinMove struct {
	name, rule string
	from, to   uint64
}

func (w *balanceTwin) plan() []string {
	for _, r := range w.s.Cluster.Balance.Rules {
		w.rule(r)
	}
	w.even()
	if w.s.Cluster.Placement.Reserve > 0 {
		w.keep()
	}
	var out []string
	for _, m := range w.made {
		out = append(out, fmt.Sprintf("%s %d>%d %s", m.name, m.from, m.to, m.rule))
	}
	return out
}

func (w *balanceTwin) make(g *pb.Group, to uint64, rule string) {
	w.made = append(w.made, twinMove{g.Name, rule, g.Owner, to})
	w.moved[g.Name] = to
}

// use returns the demand of a node's VMs, in thousandths of its capacity.
func (w *balanceTwin) use(id uint64, and ...string) int64 {
	l := w.load[id]
	cpu, memory := l.Used.CPUMilli, l.Used.MemoryMiB
	var asked []resources.Load // demand of the migrated VMs, as measured on their old nodes
	var signs []int64
	note := func(m twinMove, sign int64) {
		from := w.load[m.from]
		use := from.Machines[m.name]
		if m.rule != "" {
			cpu, memory = cpu+sign*use.CPUMilli, memory+sign*use.MemoryMiB
			return
		}
		asked = append(asked, resources.Load{
			CPUMilli: use.CPUMilli * (1000 + from.CPUStalled) / 1000, MemoryMiB: use.MemoryMiB * (1000 + from.MemoryStalled) / 1000,
		})
		signs = append(signs, sign)
	}
	for _, m := range w.made {
		if m.to == id {
			note(m, 1)
		}
		if m.from == id {
			note(m, -1)
		}
	}
	for _, name := range and {
		if owner := w.s.Groups[name].Owner; owner == id {
			note(twinMove{name: name, from: id}, -1)
		} else {
			note(twinMove{name: name, from: owner}, 1)
		}
	}
	cpu, memory = cpu*(1000+l.CPUStalled)/1000, memory*(1000+l.MemoryStalled)/1000
	for i, a := range asked {
		cpu, memory = cpu+signs[i]*a.CPUMilli, memory+signs[i]*a.MemoryMiB
	}
	f := w.s.Nodes[id].Facts
	return max(max(cpu, 0)/int64(f.Cpus), max(memory, 0)*1000/int64(f.MemoryMib))
}

// gives reports whether VMs may migrate off a node, and takes whether they may migrate to it.
func (w *balanceTwin) gives(id uint64) bool {
	_, known := w.load[id]
	n := w.s.Nodes[id]
	return known && !w.dead(id) && !n.Leaving && n.Drain == nil
}

func (w *balanceTwin) takes(id uint64) bool {
	return w.gives(id) && w.s.Nodes[id].QuarantinedMs == 0
}

func (w *balanceTwin) moves(g *pb.Group) bool {
	for _, n := range w.s.Nodes {
		if slices.Contains(n.Drain.GetAway(), g.Name) {
			return false
		}
	}
	for _, a := range w.s.Affinities {
		if together(a) && slices.Contains(a.Groups, g.Name) {
			return false // the other VMs of the rule would have to migrate too
		}
	}
	recent := g.BalancedMs != 0 && w.wallMS-g.BalancedMs < 3600_000
	return g.Type == TypeVM && w.moved[g.Name] == 0 && !recent && g.Desire == pb.Desire_DESIRE_STARTED &&
		g.Status.State == pb.GroupState_GROUP_STATE_ONLINE
}

// fits reports whether a VM can migrate to a node.
func (w *balanceTwin) fits(g *pb.Group, id uint64) (scores []int64, fits bool) {
	if id == g.Owner || !w.takes(id) || w.s.Volumes[g.Volume].Status[id].State != "direct" {
		return nil, false
	}
	scores, fits, _ = w.scores(g, id)
	return scores, fits
}

func (w *balanceTwin) rule(r *pb.BalanceRule) {
	in := func(id uint64) bool { return slices.Contains(w.s.Nodes[id].Classes, r.Class) }
	for _, from := range sortedIDs(w.s.Nodes) {
		for _, name := range sortedKeys(w.s.Groups) {
			g, l := w.s.Groups[name], w.load[from]
			use, known := l.Machines[name]
			if g.Owner != from || in(from) || !w.gives(from) || !known || name[:2] != r.Machines[:2] || !w.moves(g) {
				continue
			}
			value := max(l.CPUStalled, l.MemoryStalled)
			switch r.Measure {
			case pb.BalanceMeasure_BALANCE_MEASURE_PROCESSOR:
				if g.Cpus == 0 {
					continue
				}
				value = use.CPUMilli / int64(g.Cpus)
			case pb.BalanceMeasure_BALANCE_MEASURE_MEMORY:
				value = use.MemoryMiB * 1000 / int64(g.MemoryMib)
			}
			if limit := int64(r.Percent) * 10; r.Under && value >= limit || !r.Under && value <= limit {
				continue
			}
			var best uint64
			var most []int64
			for _, to := range sortedIDs(w.s.Nodes) {
				scores, fits := w.fits(g, to)
				if !fits || !in(to) {
					continue
				}
				full := resources.Host{
					Has: hasOf(w.s.Nodes[to]), Used: w.measured(to), CPUStalled: w.load[to].CPUStalled, MemoryStalled: w.load[to].MemoryStalled,
				}.With(use) > ruleFills
				if !full && (best == 0 || slices.Compare(scores, most) > 0) {
					best, most = to, scores
				}
			}
			if best != 0 {
				w.make(g, best, r.Name)
			}
		}
	}
}

func hasOf(n *pb.Node) resources.Load {
	return resources.Load{CPUMilli: int64(n.Facts.Cpus) * 1000, MemoryMiB: int64(n.Facts.MemoryMib)}
}

// measured returns a node's estimated usage after the migrations caused by rules.
func (w *balanceTwin) measured(id uint64) resources.Load {
	used := w.load[id].Used
	for _, m := range w.made {
		if m.to == id {
			used = used.Plus(w.load[m.from].Machines[m.name])
		}
		if m.from == id {
			used = used.Minus(w.load[m.from].Machines[m.name])
		}
	}
	return used
}

// kept reports whether a rule keeps a VM on its current node.
func (w *balanceTwin) kept(g *pb.Group, to uint64) bool {
	for _, r := range w.s.Cluster.Balance.Rules {
		if g.Name[:2] == r.Machines[:2] && slices.Contains(w.s.Nodes[g.Owner].Classes, r.Class) &&
			!slices.Contains(w.s.Nodes[to].Classes, r.Class) {
			return true
		}
	}
	return false
}

func (w *balanceTwin) even() {
	by, average := resources.Medium, false
	switch w.s.Cluster.Balance.Level {
	case pb.BalanceLevel_BALANCE_LEVEL_RULES:
		return
	case pb.BalanceLevel_BALANCE_LEVEL_LOW:
		by = resources.Low
	case pb.BalanceLevel_BALANCE_LEVEL_HIGH:
		by, average = resources.High, true
	}
	done := map[uint64]bool{}
	for {
		var hosts []uint64
		sum := int64(0)
		for _, id := range sortedIDs(w.s.Nodes) {
			if _, known := w.load[id]; known && !w.dead(id) && !w.s.Nodes[id].Leaving {
				hosts = append(hosts, id)
				sum += w.use(id)
			}
		}
		limit := by.Above
		if average && len(hosts) > 0 {
			limit = sum/int64(len(hosts)) + by.OverAverage
		}
		var from uint64
		for _, id := range hosts {
			if w.gives(id) && !done[id] && w.use(id) > limit && (from == 0 || w.use(id) > w.use(from)) {
				from = id
			}
		}
		if from == 0 {
			return
		}
		var best *pb.Group
		var to uint64
		most := int64(0)
		for _, name := range sortedKeys(w.s.Groups) {
			g := w.s.Groups[name]
			used, known := w.load[from].Machines[name]
			if g.Owner != from || !known || !w.moves(g) {
				continue
			}
			cost := used.MemoryMiB*250/(256*3600) + 1 // the copy runs at 256 MiB/s and uses a quarter of the node, averaged over an hour
			for _, id := range hosts {
				scores, fits := w.fits(g, id)
				here, _ := w.wishes(g, from)
				if !fits || slices.Compare(scores[:len(here)], here) < 0 || w.kept(g, id) {
					continue
				}
				gain := w.use(from) - max(w.use(from, name), w.use(id, name))
				if w.use(from)-w.use(id, name) >= by.Gap && gain > cost && (best == nil || gain-cost > most) {
					best = g
					to = id
					most = gain - cost
				}
			}
		}
		if best == nil {
			done[from] = true
			continue
		}
		w.make(best, to, "")
	}
}

// keep drops the migrations that would use the failover reserve.
func (w *balanceTwin) keep() {
	short := func(moves []twinMove) map[string]uint32 {
		s := proto.CloneOf(w.s)
		for _, m := range moves {
			s.Groups[m.name].Owner = m.to
		}
		out := map[string]uint32{}
		for _, x := range Shortages(s, HoldingsOf(s), nil, w.wallMS) {
			out[fmt.Sprint(x.Lost)] = x.Count
		}
		return out
	}
	before := short(nil)
	for len(w.made) > 0 {
		worse := false
		for lost, n := range short(w.made) {
			worse = worse || n > before[lost]
		}
		if !worse {
			return
		}
		w.made = w.made[:len(w.made)/2]
	}
}
