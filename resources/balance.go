package resources

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Balancing migrates VMs from loaded nodes to other nodes if the benefit exceeds the cost. A VM's demand is
// its measured usage, increased by the share of time in which work on its node was stalled, because a stalled
// VM would use more on another node. A node's load is the sum of its VMs' demands. The target's load with the
// VM must be lower than the source's was, by a minimum difference, so migrating a VM back is never
// worthwhile.

// Load is CPU and memory usage, averaged over time.
type Load struct {
	CPUMilli  int64 `json:"cpu_milli"` // thousandths of a CPU
	MemoryMiB int64 `json:"memory_mib"`
}

// Smooth adds a measurement to an exponential average over a window. passed is the time since the previous
// measurement, or 0 for the first one, which becomes the average.
func Smooth(average, now float64, passed, window time.Duration) float64 {
	if passed <= 0 {
		return now
	}
	return now + (average-now)*math.Exp(-float64(passed)/float64(window))
}

// Host is a node to balance.
type Host struct {
	ID uint64
	// Has is the node's capacity, and Used the part in use.
	Has, Used Load
	// CPUStalled and MemoryStalled are the fractions of time, in thousandths, in which some tasks on the node
	// waited for CPU or memory.
	CPUStalled, MemoryStalled int64
	// Gives is true if VMs may migrate off the node, and Takes if they may migrate to it.
	Gives, Takes bool
}

// Guest is a VM that may be migrated.
type Guest struct {
	Name string
	Host uint64
	Used Load
}

// Eagerness sets how large a load imbalance must be before VMs migrate.
type Eagerness struct {
	// Above: VMs leave a node when its load is higher than this, in thousandths of the node;
	// 0: when it is higher than the average of all nodes by OverAverage.
	Above, OverAverage int64
	// Gap is by how much less loaded, in thousandths, the target must be with the VM than the
	// source was.
	Gap int64
	// After is how long the imbalance must last.
	After time.Duration
}

// The levels of eagerness.
var (
	Low    = Eagerness{Above: 800, Gap: 200, After: 10 * time.Minute}
	Medium = Eagerness{Above: 700, Gap: 150, After: 5 * time.Minute}
	High   = Eagerness{OverAverage: 50, Gap: 80, After: 3 * time.Minute}
)

// The cost of a migration: while the memory is copied, the migration uses copyLoad thousandths of both nodes.
// The benefit is counted over the time for which the VM stays, which is at least an hour.
const (
	copyMiBPerSecond = 256
	copyLoad         = 250
	stays            = time.Hour
)

// costOf returns the cost of a VM's migration, in thousandths of a node over the time for which the VM stays,
// rounded up.
func costOf(memoryMiB int64) int64 {
	return memoryMiB*copyLoad/(copyMiBPerSecond*int64(stays/time.Second)) + 1
}

// Move is a migration whose benefit exceeds its cost.
type Move struct {
	Guest    string
	From, To uint64
	// Before and Left are the source's load before and after the migration, and There is the target's load.
	// All are in thousandths.
	Before, Left, There int64
}

// hostState is a node with its remaining VMs. Used is their demand.
type hostState struct {
	Host
	guests []int
	stuck  bool // no VM on the node is worth migrating
}

// demand returns a VM's estimated usage without stalls, given the share of time (in thousandths) that it is
// stalled.
func demand(used Load, cpuStalled, memoryStalled int64) Load {
	return Load{used.CPUMilli * (1000 + cpuStalled) / 1000, used.MemoryMiB * (1000 + memoryStalled) / 1000}
}

// Plus is the sum of two loads.
func (l Load) Plus(o Load) Load { return Load{l.CPUMilli + o.CPUMilli, l.MemoryMiB + o.MemoryMiB} }

// Minus returns the difference of two loads.
func (l Load) Minus(o Load) Load { return Load{l.CPUMilli - o.CPUMilli, l.MemoryMiB - o.MemoryMiB} }

// fractionOf returns the utilization of has, in thousandths, for CPU or memory, whichever is higher.
func (l Load) fractionOf(has Load) int64 {
	share := func(used, has int64) int64 {
		if has <= 0 {
			return 0
		}
		return max(used, 0) * 1000 / has
	}
	return max(share(l.CPUMilli, has.CPUMilli), share(l.MemoryMiB, has.MemoryMiB))
}

// Loaded is the load of a node, in thousandths: that of its CPUs or its memory, whichever is
// higher. It is more than 1000 if work waits.
func (h Host) Loaded() int64 { return demand(h.Used, h.CPUStalled, h.MemoryStalled).fractionOf(h.Has) }

// With returns the load with one more VM.
func (h Host) With(g Load) int64 {
	return demand(h.Used, h.CPUStalled, h.MemoryStalled).Plus(g).fractionOf(h.Has)
}

// Balancer plans load-balancing migrations one at a time.
type Balancer struct {
	by      Eagerness
	hosts   []hostState
	guests  []Guest
	demands []Load // the demand of each guest
	gone    []bool
}

// NewBalancer starts a plan. Hosts are sorted by number, guests by name.
func NewBalancer(by Eagerness, hosts []Host, guests []Guest) *Balancer {
	b := &Balancer{by: by, guests: guests, demands: make([]Load, len(guests)), gone: make([]bool, len(guests))}
	at := map[uint64]int{}
	for i, h := range hosts {
		at[h.ID] = i
		h.Used = demand(h.Used, h.CPUStalled, h.MemoryStalled)
		b.hosts = append(b.hosts, hostState{Host: h})
	}
	for i, g := range guests {
		if on, known := at[g.Host]; known {
			b.demands[i] = demand(g.Used, hosts[on].CPUStalled, hosts[on].MemoryStalled)
			b.hosts[on].guests = append(b.hosts[on].guests, i)
		}
	}
	return b
}

func (t *hostState) loaded() int64 { return t.Used.fractionOf(t.Has) }

// threshold returns the load above which VMs are migrated off a node.
func (b *Balancer) threshold() int64 {
	if b.by.Above > 0 || len(b.hosts) == 0 {
		return b.by.Above
	}
	sum := int64(0)
	for i := range b.hosts {
		sum += b.hosts[i].loaded()
	}
	return sum/int64(len(b.hosts)) + b.by.OverAverage
}

// Next returns the next worthwhile migration, and updates the loads as if it were done. It picks the
// migration with the largest benefit from the most loaded node that has one. may reports whether a VM can
// migrate to a node. A node without a worthwhile migration is not checked again. No VM migrates twice.
func (b *Balancer) Next(may func(guest string, to uint64) bool) (Move, bool) {
	above := b.threshold()
	order := make([]int, len(b.hosts))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(x, y int) int { return cmp.Compare(b.hosts[y].loaded(), b.hosts[x].loaded()) })
	for _, from := range order {
		h := &b.hosts[from]
		if h.loaded() <= above {
			break
		}
		if !h.Gives || h.stuck {
			continue
		}
		if m, guest, to := b.best(from, may); guest >= 0 {
			h.Used = h.Used.Minus(b.demands[guest])
			b.hosts[to].Used = b.hosts[to].Used.Plus(b.demands[guest])
			b.gone[guest] = true
			return m, true
		}
		h.stuck = true
	}
	return Move{}, false
}

// best returns the migration from a node with the largest benefit. guest is -1 if none is worthwhile.
func (b *Balancer) best(from int, may func(string, uint64) bool) (m Move, guest, to int) {
	h := &b.hosts[from]
	before, most := h.loaded(), int64(math.MinInt64)
	guest = -1
	for _, g := range h.guests {
		if b.gone[g] {
			continue
		}
		left, cost := h.Used.Minus(b.demands[g]).fractionOf(h.Has), costOf(b.guests[g].Used.MemoryMiB)
		if before-left <= cost || before-left-cost <= most {
			continue // no target can make this migration worthwhile
		}
		for i := range b.hosts {
			t := &b.hosts[i]
			if i == from || !t.Takes {
				continue
			}
			there := t.Used.Plus(b.demands[g]).fractionOf(t.Has)
			relief := before - max(left, there)
			if before-there < b.by.Gap || relief <= cost || relief-cost <= most || !may(b.guests[g].Name, t.ID) {
				continue
			}
			most = relief - cost
			guest = g
			to = i
			m = Move{Guest: b.guests[g].Name, From: h.ID, To: t.ID, Before: before, Left: left, There: there}
		}
	}
	return m, guest, to
}
