package observe

import (
	"context"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/node/observe/vmcounters"
)

const (
	// trafficInterval is the shortest time between two measurements, however many nodes ask.
	trafficInterval = 4 * time.Second
	// TrafficTimeout limits the wait for a QEMU.
	TrafficTimeout = time.Second
	// maxTrafficSpan is the longest time over which a rate is averaged.
	maxTrafficSpan = 5 * time.Minute
)

// trafficCounters are the bytes that one QEMU process has transferred.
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
		if was := before[name]; was.pid == is.pid && span <= maxTrafficSpan {
			t.rates[name] = &apipb.VmTraffic{
				DiskRead: rate(was.read, is.read), DiskWritten: rate(was.written, is.written),
				Received: rate(was.received, is.received), Sent: rate(was.sent, is.sent),
			}
		}
	}
	return t.rates
}

// countTraffic returns the sums over the devices of each VM.
func countTraffic(ctx context.Context, machines map[string]vmcounters.Machine) map[string]trafficCounters {
	ctx, cancel := context.WithTimeout(ctx, TrafficTimeout)
	defer cancel()
	all := map[string]trafficCounters{}
	for name, counters := range vmcounters.Read(ctx, machines, vmcounters.OnlyDevices) {
		if !counters.Responded {
			continue
		}
		sum := trafficCounters{pid: counters.PID}
		for _, d := range counters.Disks {
			sum.read += int64(d.Reads.Bytes)
			sum.written += int64(d.Writes.Bytes)
		}
		for _, n := range counters.NICs {
			sum.received += int64(n.Received)
			sum.sent += int64(n.Sent)
		}
		all[name] = sum
	}
	return all
}
