package api

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/procfs"

	"quorate/cluster/api/apipb"
	"quorate/internal/qmp"
)

const (
	// trafficInterval is the shortest time between two measurements, however many nodes ask.
	trafficInterval = 4 * time.Second
	// trafficTimeout limits the wait for a QEMU.
	trafficTimeout = time.Second
	// maxTrafficSpan is the longest time over which a rate is averaged.
	maxTrafficSpan = 5 * time.Minute
)

// countedMachine is implemented by QEMU VMs, but not necessarily by fakes.
type countedMachine interface {
	PID() int
	Monitor(ctx context.Context) (*qmp.Monitor, error)
	Parts() (disks, cards map[string]string)
}

// trafficCounters are the bytes that one QEMU process has transferred. The PID is 0 if they could not be read.
type trafficCounters struct {
	pid                           int
	read, written, received, sent int64
}

// trafficMeter derives the throughput of this node's VMs from their counters. It measures only when it is asked.
type trafficMeter struct {
	mu       sync.Mutex
	at       time.Time
	counters map[string]trafficCounters
	rates    map[string]*apipb.VmTraffic // replaced, never changed
}

// measure returns the throughput by VM. It calls count unless the last measurement is recent.
func (t *trafficMeter) measure(now time.Time, count func() map[string]trafficCounters) map[string]*apipb.VmTraffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	span, before := now.Sub(t.at), t.counters
	if span < trafficInterval {
		return t.rates
	}
	t.at = now
	t.counters = count()
	t.rates = map[string]*apipb.VmTraffic{}
	// A sum falls when a device is removed.
	rate := func(from, to int64) int64 { return int64(float64(max(0, to-from)) / span.Seconds()) }
	for name, is := range t.counters {
		if was := before[name]; is.pid != 0 && was.pid == is.pid && span <= maxTrafficSpan {
			t.rates[name] = &apipb.VmTraffic{
				DiskRead: rate(was.read, is.read), DiskWritten: rate(was.written, is.written),
				Received: rate(was.received, is.received), Sent: rate(was.sent, is.sent),
			}
		}
	}
	return t.rates
}

// countTraffic reads the counters of VMs concurrently, so that a QEMU that hangs loses only its own.
func countTraffic(ctx context.Context, machines map[string]countedMachine) map[string]trafficCounters {
	ctx, cancel := context.WithTimeout(ctx, trafficTimeout)
	defer cancel()
	var links procfs.NetDev
	if proc, err := procfs.NewDefaultFS(); err == nil {
		links, _ = proc.NetDev() // on error, the NICs are left out
	}
	all := map[string]trafficCounters{}
	var mu sync.Mutex
	var work sync.WaitGroup
	for name, mc := range machines {
		work.Go(func() {
			counters := countersOf(ctx, mc, links)
			mu.Lock()
			defer mu.Unlock()
			all[name] = counters
		})
	}
	work.Wait()
	return all
}

func countersOf(ctx context.Context, mc countedMachine, links procfs.NetDev) (c trafficCounters) {
	monitor, err := mc.Monitor(ctx)
	if err != nil {
		return c
	}
	stats, err := monitor.QueryBlockStats(ctx)
	if err != nil {
		return c
	}
	disks, cards := mc.Parts()
	for _, b := range stats {
		// Storage moves and checkpoints add a suffix to the name. CD drives are not among the disks.
		if node, _, _ := strings.Cut(cmp.Or(b.Device, b.Node), "-"); disks[node] != "" {
			c.read, c.written = c.read+int64(b.Stats.ReadBytes), c.written+int64(b.Stats.WrittenBytes)
		}
	}
	for tap := range cards { // the node sends what the VM receives
		c.received, c.sent = c.received+int64(links[tap].TxBytes), c.sent+int64(links[tap].RxBytes)
	}
	c.pid = mc.PID()
	return c
}
