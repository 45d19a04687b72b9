package capture

import (
	"context"
	"time"

	"quorate/host/qemu/qmp"
)

// A backup competes with its guest for the storage, the CPUs and QEMU. So it reads in turns with pauses between them, and
// compares the guest's latency in both. A comparison with the time before the backup would include the cost of copy-before-write,
// which no pause lowers.
const (
	// turn is how long a backup reads without a pause.
	turn = 100 * time.Millisecond
	// tolerance is by which part reading may raise the mean latency of the guest's requests.
	tolerance = 0.3
	// minShare is the part of the time in which a backup reads however busy its guest is. maxShare leaves pauses in which to measure.
	minShare = 1.0 / 3
	maxShare = 0.9
	// memory is the weight of earlier turns after each new one. It averages about two seconds.
	memory = 0.95
	// idleSeconds is the remembered latency below which a guest counts as idle: it waits for its disks 2 % of the time.
	idleSeconds = 0.04
	// fewestRequests is the remembered number of requests below which their mean latency is unknown.
	fewestRequests = 0.5
	// statsTimeout limits the wait for QEMU's counters.
	statsTimeout = time.Second
)

// load is a number of requests of the guest, and the sum of their latencies.
type load struct{ requests, seconds float64 }

func loadOf(devices []qmp.BlockStats) (l load) {
	for _, d := range devices {
		l.requests += float64(d.Stats.Reads + d.Stats.Writes + d.Stats.Flushes)
		l.seconds += float64(d.Stats.ReadNS+d.Stats.WriteNS+d.Stats.FlushNS) / float64(time.Second)
	}
	return l
}

// with returns a moving sum that includes what happened between two readings of the counters. They fall if a disk is removed.
func (l load) with(before, after load) load {
	return load{memory*l.requests + max(0, after.requests-before.requests), memory*l.seconds + max(0, after.seconds-before.seconds)}
}

// readingShare returns the part of the time in which a backup may read, given the guest's load while it read and while it paused.
func readingShare(reading, paused load) float64 {
	switch {
	case reading.seconds+paused.seconds < idleSeconds:
		return 1
	case reading.requests < fewestRequests || paused.requests < fewestRequests || paused.seconds == 0:
		return minShare
	}
	excess := reading.seconds/reading.requests/(paused.seconds/paused.requests) - 1
	if excess <= tolerance {
		return maxShare
	}
	return min(maxShare, max(minShare, tolerance/excess))
}

// yielder pauses the reading of a snapshot. The disks of a snapshot are read one after the other, so it needs no lock.
type yielder struct {
	machine         Machine
	began           time.Time // of the current turn
	last            load      // the counters then
	reading, paused load
}

func (y *yielder) counters(ctx context.Context) load {
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	q, err := y.machine.Monitor(ctx)
	if err != nil {
		return y.last
	}
	devices, err := q.QueryBlockStats(ctx)
	if err != nil { // the next read reports a QEMU that has failed
		return y.last
	}
	return loadOf(devices)
}

// yield pauses if a turn is over and the guest needs it.
func (y *yielder) yield(ctx context.Context) {
	if time.Since(y.began) < turn {
		return
	}
	now := y.counters(ctx)
	if !y.began.IsZero() {
		y.reading = y.reading.with(y.last, now)
	}
	y.last = now
	if share := readingShare(y.reading, y.paused); share < 1 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(float64(turn) * (1/share - 1))):
		}
		y.last = y.counters(ctx)
	}
	y.paused, y.began = y.paused.with(now, y.last), time.Now()
}
