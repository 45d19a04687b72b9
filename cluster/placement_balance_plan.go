package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/resources"
)

// Load balancing. Each node measures and averages its own load and that of its VMs. While balancing is on,
// the leader polls all nodes, so the load is not in the database and a new leader has it at once. Only the
// leader remembers how long an imbalance has lasted, so that time restarts with a new leader. The time of a
// VM's last balancing migration is committed, so the VM stays for an hour under any leader.

const (
	// LoadWindow is the time over which nodes average their load.
	LoadWindow = time.Minute
	// balanceEvery is how often the leader checks the load.
	balanceEvery = 10 * time.Second
	// balanceSettles is how long the load of two nodes needs to settle after a migration.
	balanceSettles = 2 * LoadWindow
	// ruleFills is the highest load, in thousandths, up to which a rule moves VMs to a node.
	ruleFills = 800
)

// NodeLoad is the measured load of a node and its VMs, averaged over LoadWindow.
type NodeLoad struct {
	Used resources.Load `json:"used"`
	// CPUStalled, MemoryStalled and IOStalled are the shares of time, in thousandths, in which work
	// waited for these resources (PSI).
	CPUStalled    int64                     `json:"cpu_stalled"`
	MemoryStalled int64                     `json:"memory_stalled"`
	IOStalled     int64                     `json:"io_stalled"`
	Machines      map[string]resources.Load `json:"machines"`
}

// Loaded returns the load of a node for balancing, in thousandths of its capacity.
func (l NodeLoad) Loaded(n *pb.Node) int64 {
	return resources.Host{
		Has: resources.Load{CPUMilli: int64(n.Facts.GetCpus()) * 1000, MemoryMiB: int64(n.Facts.GetMemoryMib())}, Used: l.Used,
		CPUStalled: l.CPUStalled, MemoryStalled: l.MemoryStalled,
	}.Loaded()
}

// BalanceMove is a load-balancing migration.
type BalanceMove struct {
	Group    string
	From, To uint64
	Rule     string // the rule that caused the move, or empty
	Why      string
	// CodedWhy is Why with its code.
	CodedWhy message.Text
}

// balancing is a load-balancing plan under construction.
type balancing struct {
	*planner
	h     *Holdings
	set   *pb.BalanceSettings
	hosts []resources.Host
	load  map[uint64]NodeLoad
	moves []BalanceMove
	moved map[string]bool
	away  map[string]bool // VMs that will fail back to a node that is, or was, drained
}

// newBalancing begins a plan. busy reports nodes whose load is about to change.
func newBalancing(s *pb.State, h *Holdings, load map[uint64]NodeLoad, busy func(uint64) bool, wallMS int64) *balancing {
	b := &balancing{
		planner: newPlanner(s, h, wallMS), h: h, set: s.Cluster.GetBalance(), load: load, moved: map[string]bool{}, away: map[string]bool{},
	}
	b.with.rules = rulesOf(s)
	for _, n := range s.Nodes {
		for _, name := range slices.Concat(n.Drain.GetAway(), n.Returning.GetGroups()) {
			b.away[name] = true
		}
	}
	for i := range b.nodes {
		c := &b.nodes[i]
		l, known := load[c.ID]
		n := s.Nodes[c.ID]
		if !known || !c.Up {
			continue
		}
		free := c.Unfit == "" && !busy(c.ID)
		b.hosts = append(b.hosts, resources.Host{
			ID: c.ID, Has: resources.Load{CPUMilli: int64(n.Facts.GetCpus()) * 1000, MemoryMiB: int64(n.Facts.GetMemoryMib())}, Used: l.Used,
			CPUStalled: l.CPUStalled, MemoryStalled: l.MemoryStalled, Gives: free, Takes: free && c.Last == "",
		})
	}
	return b
}

// movable reports whether a VM may be moved to balance the load at all.
func (b *balancing) movable(g *pb.Group) bool {
	return g.Type == TypeVM && runsIdle(b.s, g) && !balancedLately(g, b.with.wallMS) && !failsBack(g) && !b.away[g.Name] && !b.moved[g.Name] &&
		// all VMs of the affinity rule would have to migrate
		!slices.ContainsFunc(b.with.relations(g.Name), func(r relation) bool { return together(r.rule) }) &&
		CheckOperation(b.s, g.Name, opMigration) == nil
}

// mayMove reports whether a VM can migrate to a node that its policy prefers at least as much as the current
// one.
func (b *balancing) mayMove(g *pb.Group, to uint64) bool {
	set := make([]resources.Candidate, 0, 2)
	for _, c := range b.nodes {
		if c.ID == to || c.ID == g.Owner {
			set = append(set, c)
		}
	}
	at := slices.IndexFunc(set, func(c resources.Candidate) bool { return c.ID == to })
	if len(set) < 2 || set[at].Unfit != "" || b.keptIn(g, to) != "" {
		return false
	}
	b.with.applyPolicy(g, set)
	if set[at].Unfit == "" {
		set[at].SetUnfit(b.unfit(g, to, LeaveLive))
	}
	return set[at].Instead(&set[1-at], needOf(g))
}

// keptIn returns the class of nodes in which a rule keeps a VM, if the VM runs on such a
// node and the other node does not have the class.
func (b *balancing) keptIn(g *pb.Group, to uint64) string {
	for _, r := range b.set.GetRules() {
		if ruleOf(r).Of(g.Name) && slices.Contains(b.s.Nodes[g.Owner].GetClasses(), r.Class) &&
			!slices.Contains(b.s.Nodes[to].GetClasses(), r.Class) {
			return r.Class
		}
	}
	return ""
}

// addMove adds a migration to the plan.
func (b *balancing) addMove(g *pb.Group, m BalanceMove) {
	need := needOf(g)
	for i := range b.nodes {
		switch b.nodes[i].ID {
		case m.From:
			b.nodes[i].Give(need)
		case m.To:
			b.nodes[i].Take(need)
		}
	}
	b.with.now[g.Name] = m.To
	b.moved[g.Name] = true
	b.moves = append(b.moves, m)
}

// hostIndex is a node's index among the hosts, or -1.
func (b *balancing) hostIndex(id uint64) int {
	return slices.IndexFunc(b.hosts, func(h resources.Host) bool { return h.ID == id })
}

// measured returns the value that a rule compares, in thousandths, and false if it is unknown.
func (b *balancing) measured(r resources.Rule, g *pb.Group) (int64, bool) {
	l, known := b.load[g.Owner]
	m, runs := l.Machines[g.Name]
	switch {
	case !known || !runs:
		return 0, false
	case r.Measure == resources.Pressure:
		return max(l.CPUStalled, l.MemoryStalled), true
	case r.Measure == resources.Processor && g.Cpus > 0:
		return m.CPUMilli / int64(g.Cpus), true
	case r.Measure == resources.Memory && g.MemoryMib > 0:
		return m.MemoryMiB * 1000 / int64(g.MemoryMib), true
	}
	return 0, false
}

// rules plans the migrations that the administrator's rules require. met reports whether the condition of a
// rule has held for long enough.
func (b *balancing) rules(met func(r resources.Rule, machine string, value int64) bool) {
	for _, k := range b.set.GetRules() {
		r := ruleOf(k)
		for _, h := range b.hosts {
			if slices.Contains(b.s.Nodes[h.ID].Classes, r.Class) {
				continue
			}
			for _, g := range b.h.of(h.ID).groups {
				if g.Owner != h.ID || !r.Of(g.Name) {
					continue
				}
				if value, known := b.measured(r, g); known && met(r, g.Name, value) && h.Gives && b.movable(g) {
					b.applyRule(r, g, value)
				}
			}
		}
	}
}

// applyRule plans the migration that one rule requires.
func (b *balancing) applyRule(r resources.Rule, g *pb.Group, value int64) {
	takes := b.load[g.Owner].Machines[g.Name]
	set := slices.Clone(b.nodes)
	b.with.applyPolicy(g, set)
	for i := range set {
		c := &set[i]
		at := b.hostIndex(c.ID)
		switch {
		case c.Unfit != "":
		case !slices.Contains(b.s.Nodes[c.ID].Classes, r.Class):
			c.SetUnfit(catalog.LacksClass.With(r.Class))
		case at < 0 || !b.hosts[at].Takes:
			c.SetUnfit(catalog.LoadUnknown.With())
		case b.hosts[at].With(takes) > ruleFills:
			c.SetUnfit(catalog.LoadTooHigh.With())
		default:
			c.SetUnfit(b.unfit(g, c.ID, LeaveLive))
		}
	}
	if p := resources.Place(needOf(g), set); p.Node != 0 {
		from, to := &b.hosts[b.hostIndex(g.Owner)], &b.hosts[b.hostIndex(p.Node)]
		from.Used, to.Used = from.Used.Minus(takes), to.Used.Plus(takes)
		why := catalog.BalanceRuleApplies.With(r.Name, r.Measure, value/10)
		b.addMove(g, BalanceMove{
			Group: g.Name, From: g.Owner, To: p.Node, Rule: r.Name, Why: why.String(), CodedWhy: why,
		})
	}
}

// spread plans migrations that even out the load. gives reports whether VMs may leave a node now.
func (b *balancing) spread(by resources.Eagerness, gives func(uint64) bool, most int) {
	var guests []resources.Guest
	hosts := slices.Clone(b.hosts)
	for i := range hosts {
		h := &hosts[i]
		if h.Gives = h.Gives && gives(h.ID); !h.Gives {
			continue
		}
		for _, g := range b.h.of(h.ID).groups {
			if l, known := b.load[h.ID].Machines[g.Name]; known && g.Owner == h.ID && b.movable(g) {
				guests = append(guests, resources.Guest{Name: g.Name, Host: h.ID, Used: l})
			}
		}
	}
	plan := resources.NewBalancer(by, hosts, guests)
	for range most {
		m, more := plan.Next(func(name string, to uint64) bool { return b.mayMove(b.s.Groups[name], to) })
		if !more {
			return
		}
		why := catalog.LoadForecast.With(nodeNamed(b.s, m.From), m.Before/10, m.Left/10, nodeNamed(b.s, m.To), m.There/10)
		b.addMove(b.s.Groups[m.Guest], BalanceMove{Group: m.Guest, From: m.From, To: m.To, Why: why.String(), CodedWhy: why})
	}
}

// keepReserve drops the plan's last migrations as long as they would reduce the failover reserve.
func (b *balancing) keepReserve() {
	if b.s.Cluster.GetPlacement().GetReserve() == 0 || len(b.moves) == 0 {
		return
	}
	before := map[string]uint32{}
	for _, x := range Shortages(b.s, b.h, nil, b.with.wallMS) {
		before[nodeNames(b.s, x.Lost).String()] = x.Count
	}
	worse := func(n int) bool {
		s := afterMoves(b.s, b.moves[:n])
		return slices.ContainsFunc(Shortages(s, HoldingsOf(s), nil, b.with.wallMS), func(x *pb.Shortage) bool {
			return x.Count > before[nodeNames(s, x.Lost).String()]
		})
	}
	for n := len(b.moves); n > 0 && worse(n); n = len(b.moves) {
		b.moves = b.moves[:n/2]
	}
}

// afterMoves returns the state after the given migrations. The result shares all unchanged data with the
// current state.
func afterMoves(s *pb.State, moves []BalanceMove) *pb.State {
	out := &pb.State{
		Cluster: s.Cluster, Nodes: s.Nodes, Disks: s.Disks, Volumes: s.Volumes, Affinities: s.Affinities, VirtualNetworks: s.VirtualNetworks,
		Groups: maps.Clone(s.Groups),
	}
	for _, m := range moves {
		g := proto.CloneOf(s.Groups[m.Group])
		g.Owner = m.To
		out.Groups[m.Group] = g
	}
	return out
}

// maxBalanced limits the number of migrations in a load-balancing plan.
const maxBalanced = 4096

// BalancePlan returns the migrations that would balance the load now under the current settings, without
// waiting for an imbalance to persist. Level off is treated as medium.
func BalancePlan(s *pb.State, load map[uint64]NodeLoad, now time.Time) []BalanceMove {
	h := HoldingsOf(s)
	moving := nodesMoving(s, h)
	b := newBalancing(s, h, load, func(id uint64) bool { return moving[id] }, now.UnixMilli())
	b.rules(func(r resources.Rule, _ string, value int64) bool { return r.Met(value) })
	by, is := eagerness(b.set)
	if b.set.GetLevel() == pb.BalanceLevel_BALANCE_LEVEL_OFF {
		by, is = resources.Medium, true
	}
	if is {
		b.spread(by, func(uint64) bool { return true }, maxBalanced)
	}
	b.keepReserve()
	return b.moves
}

// nodesMoving returns the sources and targets of all migrations.
func nodesMoving(s *pb.State, h *Holdings) map[uint64]bool {
	out := map[uint64]bool{}
	for _, g := range h.migrating(s) {
		out[g.Migration.From], out[g.Migration.To] = true, true
	}
	return out
}

// balanceMemory is the leader's in-memory state for load balancing.
type balanceMemory struct {
	next time.Time
	// since holds when a worthwhile migration first appeared for a node, or a rule's condition first held for
	// a VM.
	since map[string]time.Time
	// moved is when a migration from or to a node was last in progress.
	moved map[uint64]time.Time
}

// BalanceWanted reports whether the leader needs the load of the nodes.
func BalanceWanted(s *pb.State) bool {
	return s.GetCluster().GetBalance().GetLevel() != pb.BalanceLevel_BALANCE_LEVEL_OFF && disarmed(s) == nil
}

// balance migrates VMs to even out the load.
func (c *Controller) balance(in Input) []*pb.Command {
	set := in.State.Cluster.GetBalance()
	m := &c.balances
	if !BalanceWanted(in.State) || !BalanceOpen(set, time.UnixMilli(in.WallMS)) {
		*m = balanceMemory{}
		return nil
	}
	if in.Now.Before(m.next) {
		return nil
	}
	m.next = in.Now.Add(balanceEvery)
	if m.moved == nil {
		m.moved = map[uint64]time.Time{}
	}
	for id := range nodesMoving(in.State, in.Holdings) {
		m.moved[id] = in.Now
	}
	was := m.since
	m.since = map[string]time.Time{}
	lasts := func(what string, long time.Duration) bool {
		m.since[what] = in.Now
		if since, known := was[what]; known {
			m.since[what] = since
		}
		return in.Now.Sub(m.since[what]) >= long
	}
	busy := func(id uint64) bool { return !m.moved[id].IsZero() && in.Now.Sub(m.moved[id]) < balanceSettles }
	b := newBalancing(in.State, in.Holdings, in.Load, busy, in.WallMS)
	b.rules(func(r resources.Rule, machine string, value int64) bool {
		return r.Met(value) && lasts("rule "+r.Name+" "+machine, r.For)
	})
	if by, is := eagerness(set); is && len(b.moves) == 0 {
		ready := map[uint64]bool{}
		for _, h := range b.hosts {
			if b.gainsFrom(by, h.ID) && lasts(fmt.Sprint("node ", h.ID), by.After) {
				ready[h.ID] = true
			}
		}
		if len(ready) > 0 {
			b.spread(by, func(id uint64) bool { return ready[id] }, len(ready)*MovesOut(in.State))
		}
	}
	b.keepReserve()
	return balanceCommands(b.moves)
}

// gainsFrom reports whether a migration from a node would even out the load enough.
func (b *balancing) gainsFrom(by resources.Eagerness, id uint64) bool {
	try := *b
	try.planner = &planner{s: b.s, nodes: slices.Clone(b.nodes), with: b.with}
	try.with.now = maps.Clone(b.with.now)
	try.moved = maps.Clone(b.moved)
	try.moves = nil
	try.spread(by, func(from uint64) bool { return from == id }, 1)
	return len(try.moves) > 0
}

func balanceCommands(moves []BalanceMove) []*pb.Command {
	var out []*pb.Command
	for _, m := range moves[:min(len(moves), maxAssigned)] {
		out = append(out, BalanceCommand(m))
	}
	return out
}

// BalanceCommand returns the command that starts a planned load-balancing migration.
func BalanceCommand(m BalanceMove) *pb.Command {
	balance := cmp.Or(m.CodedWhy.Or(m.Why), catalog.LoadBalancing.With())
	return &pb.Command{
		Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{
			Group: m.Group, To: m.To, Balance: balance.String(),
			CodedBalance: messagepb.Of(balance),
		}},
	}
}
