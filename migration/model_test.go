package migration

import (
	"math"
	"time"
)

// Sizes and links of the model, in bytes and bytes per second.
const (
	mebibyte = float64(1 << 20)
	gibibyte = float64(1 << 30)
	tebibyte = float64(1 << 40)
	gigabit  = 112 * mebibyte
)

// Properties of the modelled QEMU.
const (
	modelStep = 100 * time.Millisecond // the agent's poll interval
	// zeroScanRate is how fast pages of zeros are skipped, and searchRate how fast memory is searched for changed
	// pages, in bytes per second. Both are assumptions; no result depends on their exact values.
	zeroScanRate = 4 * gibibyte
	searchRate   = 8 * tebibyte
	// searchEvery is CPU_THROTTLE_DIRTY_SYNC_TIMESLICE_MS of QEMU's migration/cpu-throttle.c.
	searchEvery = 5 * time.Second
)

// workload describes a VM and its link.
type workload struct {
	memory, used float64
	// The unthrottled guest writes writeRate bytes per second to random pages of its working set.
	workingSet, writeRate float64
	link                  float64
	// periodicSearch: QEMU also searches for changed pages during a pass, as newer versions do.
	periodicSearch bool
	// hangsAfter is when QEMU stops copying; 0: never.
	hangsAfter time.Duration
}

// qemuModel models the precopy of QEMU's migration/ram.c with auto-converge: migration_bitmap_sync,
// migration_trigger_throttle and mig_throttle_guest_down.
type qemuModel struct {
	workload
	elapsed time.Duration

	pauseLimit time.Duration
	bandwidth  float64 // 0: no limit
	// throttleLimit is the throttle that QEMU applies at its next opportunity, in percent; 0: no auto-converge.
	throttleLimit int

	zeros, pending float64 // the memory that QEMU knows it must send
	written        float64 // pages that were sent and then changed, which the next search finds
	transferred    float64
	rounds         int64
	searched       time.Duration // when the latest search ended
	searching      time.Duration // the rest of the current search, during which nothing is sent

	// QEMU evaluates periods of more than a second, which end with a search.
	periodBegan             time.Duration
	periodSent, periodFound float64
	dirtyRate               float64
	busyPeriods, throttle   int

	done  bool
	pause time.Duration
}

func (q *qemuModel) rate() float64 {
	if q.bandwidth > 0 {
		return min(q.link, q.bandwidth)
	}
	return q.link
}

// run advances the model by one poll interval.
func (q *qemuModel) run() {
	q.elapsed += modelStep
	if q.hangsAfter > 0 && q.elapsed > q.hangsAfter {
		return
	}
	for left := modelStep; left > 0 && !q.done; {
		spent := min(left, q.searching)
		q.searching -= spent
		if spent == 0 {
			spent = q.send(left)
		}
		q.runGuest(spent)
		left -= spent
		if q.searching == 0 && q.zeros == 0 && q.pending <= q.rate()*q.pauseLimit.Seconds() {
			q.search()
			q.done = q.pending <= q.rate()*q.pauseLimit.Seconds()
			q.pause = seconds(q.pending / q.rate())
		}
	}
	if q.periodicSearch && q.rounds > 1 && q.elapsed-q.searched >= searchEvery {
		q.search()
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// send copies memory for at most d, and returns how long it took.
func (q *qemuModel) send(d time.Duration) time.Duration {
	if q.zeros > 0 {
		q.zeros = max(0, q.zeros-zeroScanRate*d.Seconds())
		return d
	}
	d = min(d, seconds(q.pending/q.rate())+time.Millisecond)
	sent := min(q.pending, q.rate()*d.Seconds())
	q.pending -= sent
	q.transferred += sent
	q.periodSent += sent
	return d
}

// runGuest changes pages. A write to a page that must be sent anyway adds nothing.
func (q *qemuModel) runGuest(d time.Duration) {
	clean := q.workingSet - q.written
	if q.rounds > 1 {
		clean -= q.pending
	}
	writes := q.writeRate * d.Seconds() * float64(100-q.throttle) / 100
	q.written += max(0, clean) * -math.Expm1(-writes/q.workingSet)
}

func (q *qemuModel) search() {
	q.rounds++
	q.pending += q.written
	q.periodFound += q.written
	q.written = 0
	q.searched = q.elapsed
	q.searching = seconds(q.memory / searchRate)
	period := q.elapsed - q.periodBegan
	if period <= time.Second {
		return
	}
	if q.periodFound > q.periodSent/2 { // throttle-trigger-threshold
		q.busyPeriods++
	}
	if q.busyPeriods == 2 {
		q.busyPeriods = 0
		q.throttle = q.throttleLimit
	}
	q.dirtyRate = q.periodFound / period.Seconds()
	q.periodBegan = q.elapsed
	q.periodSent = 0
	q.periodFound = 0
}

func (q *qemuModel) status() SourceStatus {
	return SourceStatus{Run: Running, Transfer: TransferActive, Sample: Sample{
		Transferred: int64(q.transferred), Remaining: int64(q.zeros + q.pending), Total: int64(q.memory), Dirty: int64(q.dirtyRate),
		Rounds: q.rounds, Throttle: q.throttle,
	}}
}

// modelResult is the end of a modelled copy.
type modelResult struct {
	*qemuModel
	abandoned string // the reason, or "" if the copy finished
	// throttledIn is the round in which the source first asked for a throttle; 0: never.
	throttledIn int64
	// bulkThrottle is the highest throttle while more memory remained than the link carries in two seconds.
	bulkThrottle int
}

// modelDeadline ends a copy that neither finishes nor is abandoned.
const modelDeadline = 100 * time.Hour

// migrateModel runs a Source against the model until the copy finishes or is abandoned.
func migrateModel(w workload, o SourceOptions) modelResult {
	q := &qemuModel{workload: w, zeros: w.memory - w.used, pending: w.used, rounds: 1}
	result := modelResult{qemuModel: q}
	s := NewSource(o)
	step := func(in SourceInput) {
		for _, e := range s.Step(time.Unix(1, 0).Add(q.elapsed), in) {
			result.apply(e)
		}
	}
	for _, in := range []SourceInput{running, Begin{}, TargetReady{}, ItsTurn{}} {
		step(in)
	}
	for !q.done && s.reason.IsZero() && q.elapsed < modelDeadline {
		step(q.status())
		q.run()
		if q.pending > 2*q.link {
			result.bulkThrottle = max(result.bulkThrottle, q.throttle)
		}
	}
	result.abandoned = s.reason.String()
	return result
}

func (r *modelResult) apply(e SourceEffect) {
	switch e := e.(type) {
	case StartTransfer:
		r.pauseLimit = e.PauseLimit
		r.bandwidth = float64(e.Bandwidth)
		if e.Throttle {
			r.throttleLimit = 1
		}
	case SetPauseLimit:
		r.pauseLimit = e.PauseLimit
	case SetBandwidth:
		r.bandwidth = float64(e.Rate)
	case SetThrottle:
		r.throttleLimit = e.Percent
		if r.throttledIn == 0 {
			r.throttledIn = r.rounds
		}
	}
}
