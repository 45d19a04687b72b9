package resources

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// Balancing moves VMs from loaded nodes to others if that is worth it. The demand of a VM
// is what it used, increased by the share of time in which work on its node had to wait: on another
// node, a VM that waits would use more. The load of a node is the sum of the demands of its
// VMs. A target must be less loaded with the VM than the source was with it, by a minimum
// difference. So moving a VM back is never worth it.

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

// Guest is a VM that may move.
type Guest struct {
	Name string
	Host uint64
	Used Load
}

// Eagerness sets how large a difference must be until VMs move.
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

// The cost of a move: while the memory is copied, it uses copyLoad thousandths of both nodes. The benefit is
// counted over the time for which the VM stays, which is at least an hour.
const (
	copyMiBPerSecond = 256
	copyLoad         = 250
	stays            = time.Hour
)

// costOf is the cost of a VM's move, in thousandths of a node over the time for which it
// stays, rounded up.
func costOf(memoryMiB int64) int64 {
	return memoryMiB*copyLoad/(copyMiBPerSecond*int64(stays/time.Second)) + 1
}

// Move is a migration whose benefit exceeds its cost.
type Move struct {
	Guest    string
	From, To uint64
	// Before is the load of the source before the move, Left its load after it, and There the load
	// of the target; in thousandths.
	Before, Left, There int64
}

// hostState is a node with its remaining VMs. Used is their demand.
type hostState struct {
	Host
	guests []int
	stuck  bool // no VM on the node is worth migrating
}

// demand is what a VM would use without waiting, if a share of the time (in thousandths) is
// spent waiting.
func demand(used Load, cpuStalled, memoryStalled int64) Load {
	return Load{used.CPUMilli * (1000 + cpuStalled) / 1000, used.MemoryMiB * (1000 + memoryStalled) / 1000}
}

// Plus is the sum of two loads.
func (l Load) Plus(o Load) Load { return Load{l.CPUMilli + o.CPUMilli, l.MemoryMiB + o.MemoryMiB} }

// Minus is a load without another one.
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

// With is the load with one more VM.
func (h Host) With(g Load) int64 {
	return demand(h.Used, h.CPUStalled, h.MemoryStalled).Plus(g).fractionOf(h.Has)
}

// Balancer plans moves one after the other.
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

// Next returns the next move that is worth it, and counts it as done: of the most loaded node that
// has one, the move with the largest benefit. may reports whether a VM can go to a node. A node
// without such a move is not checked again. No VM moves twice.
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

// best is the move from a node with the largest benefit; guest is -1 if none is worth it.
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
			most, guest, to = relief-cost, g, i
			m = Move{Guest: b.guests[g].Name, From: h.ID, To: t.ID, Before: before, Left: left, There: there}
		}
	}
	return m, guest, to
}
