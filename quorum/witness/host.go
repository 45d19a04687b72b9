package witness

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/internal/mutant"
	"quorate/quorum"
)

// Instance is the voter that runs while this node hosts the witness.
type Instance interface {
	// Done is closed when the voter has stopped by itself; Err then returns the reason.
	Done() <-chan struct{}
	Err() error
	// Stop stops the voter and waits until it no longer accesses the witness's storage.
	Stop()
}

// Hosted holds the parameters that a voter needs to start.
type Hosted struct {
	Device     disk.Device
	Journal    journal.Options
	Generation uint64
	// Challenged is true if the witness was silent for a whole window before the takeover, so that its voter
	// need not wait before voting.
	Challenged bool
	// Silent is how long the witness has been silent, if it was challenged.
	Silent time.Duration
	// Confirm must succeed after a message arrives and before the voter responds.
	Confirm func(context.Context) error
}

// Options are the options of a host.
type Options struct {
	ClusterID string
	// Incarnation is the cluster's incarnation. A LUN of an earlier incarnation is taken from its host, and a
	// LUN of a later incarnation is left alone.
	Incarnation uint64
	Voter       uint64
	Node        uint64
	// Open opens the witness's place in a new session.
	Open func(context.Context) (Place, error)
	// Situation is called before each decision.
	Situation func() quorum.Situation
	// Start runs the voter.
	Start func(Hosted) (Instance, error)
	// Every is the initial interval of heartbeats and reads: see SetPace.
	Every  time.Duration
	Timing quorum.Timing
	Log    *zap.Logger
	// Clock is the real clock if it is nil.
	Clock Clock
}

// Status is the status of a host.
type Status struct {
	// State is "hosting", "watching" or "unreachable".
	State  string
	Reason string
	Beat   quorum.Beat
	// Took is how long the last takeover took.
	Took time.Duration
}

const (
	// releaseAfter is how long another node must have been the leader before the host passes the
	// witness to it.
	releaseAfter    = 5 * time.Second
	maxReleaseAfter = 5 * time.Minute
	// maxRetry is the longest time until the place is opened again.
	maxRetry = 2 * time.Second
)

// Host monitors the witness's location, and runs the voter when it is this node's turn.
type Host struct {
	opt    Options
	cancel context.CancelFunc
	done   chan struct{}

	mu struct {
		sync.Mutex
		status Status
		pace   pace
	}
}

// StartHost starts a host.
func StartHost(opt Options) *Host {
	h := NewHost(opt)
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel, h.done = cancel, make(chan struct{})
	go func() {
		defer close(h.done)
		h.Run(ctx)
	}()
	return h
}

// NewHost makes a host for a caller that calls Run itself.
func NewHost(opt Options) *Host {
	if opt.Clock == nil {
		opt.Clock = realClock{}
	}
	h := &Host{opt: opt}
	h.mu.pace = pace{opt.Every, opt.Timing}
	h.mu.status.State = "unreachable"
	return h
}

// Stop stops the voter, if it runs here, and releases the witness.
func (h *Host) Stop() {
	h.cancel()
	<-h.done
}

// pace holds a host's heartbeat interval and takeover timing.
type pace struct {
	every  time.Duration
	timing quorum.Timing
}

// SetPace sets the interval of heartbeats and reads, and the timing for a takeover.
func (h *Host) SetPace(every time.Duration, timing quorum.Timing) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.pace = pace{every, timing}
}

func (h *Host) pace() pace {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.pace
}

// Status returns the latest status.
func (h *Host) Status() Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.status
}

func (h *Host) set(state, reason string, beat quorum.Beat) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.status.State != state {
		h.opt.Log.Info("witness", zap.String("state", state), zap.String("reason", reason), zap.Uint64("generation", beat.Generation))
	}
	h.mu.status.State = state
	h.mu.status.Reason = reason
	h.mu.status.Beat = beat
}

// Run opens a session, and monitors or hosts the witness in it, until ctx ends.
func (h *Host) Run(ctx context.Context) {
	patience, wait := releaseAfter, h.pace().every
	for ctx.Err() == nil {
		began := h.opt.Clock.Now()
		if err := h.session(ctx, &patience); err != nil && ctx.Err() == nil {
			h.set("unreachable", err.Error(), quorum.Beat{})
		}
		// Back off after repeated immediate failures.
		wait = min(2*wait, maxRetry)
		if h.since(began) > maxRetry {
			wait = h.pace().every
		}
		h.opt.Clock.Sleep(ctx, wait, nil)
	}
}

func (h *Host) since(t time.Time) time.Duration { return h.opt.Clock.Now().Sub(t) }

// sleepUntilDue sleeps until the next heartbeat or read is due, Every after the previous one was due.
func (h *Host) sleepUntilDue(ctx context.Context, last time.Time, wake <-chan struct{}) time.Time {
	now := h.opt.Clock.Now()
	due := last.Add(h.pace().every)
	if due.Before(now) {
		due = now
	}
	h.opt.Clock.Sleep(ctx, due.Sub(now), wake)
	return due
}

// ioTimeout limits each command: a host that cannot write within it has lost its place anyway.
func (h *Host) ioTimeout() time.Duration { return h.pace().timing.Window * 3 / 4 }

func (h *Host) session(ctx context.Context, patience *time.Duration) error {
	place, err := h.opt.Open(ctx)
	if err != nil {
		return err
	}
	defer place.Close()
	arbiter := quorum.NewArbiter(h.pace().timing)
	due := h.opt.Clock.Now()
	for {
		began := h.opt.Clock.Now()
		rctx, cancel := h.opt.Clock.WithTimeout(ctx, h.ioTimeout())
		beat, old, err := readHead(rctx, place, h.opt.ClusterID, h.opt.Incarnation)
		cancel()
		if err != nil {
			return fmt.Errorf("read the witness: %w", err)
		}
		if beat.Precedes(h.opt.Incarnation, h.opt.Voter) && !mutant.On("earlier witness takes the place") {
			return fmt.Errorf("%w: voter %d instead of %d", ErrLater, beat.Voter, h.opt.Voter)
		}
		arbiter.SetTiming(h.pace().timing)
		arbiter.Saw(began, beat)
		arbiter.SawUntil(h.opt.Clock.Now())
		s := h.opt.Situation()
		d := arbiter.Decide(s)
		if old {
			d = quorum.Decision{Take: true, Why: "quorum was forced, and this witness belongs to the time before"}
		}
		h.set("watching", d.Why, beat)
		if d.Take {
			if s.Leader != 0 && s.Leader != h.opt.Node {
				*patience = min(*patience*2, maxReleaseAfter)
			} else {
				*patience = releaseAfter
			}
			return h.host(ctx, place, beat, d, *patience)
		}
		if end := arbiter.WindowEnd().Add(-h.pace().every); end.Before(due) && began.Before(arbiter.WindowEnd()) {
			due = end // the next read is the first that can prove the silence
		}
		due = h.sleepUntilDue(ctx, due, nil)
		if ctx.Err() != nil {
			return nil
		}
	}
}

// host takes over the witness, and keeps it until it is lost or released.
func (h *Host) host(ctx context.Context, place Place, seen quorum.Beat, d quorum.Decision, patience time.Duration) error {
	began := h.opt.Clock.Now()
	tenure, err := take(ctx, place, h.opt, seen, d)
	if err != nil {
		return fmt.Errorf("take over the witness (%s): %w", d.Why, err)
	}
	h.mu.Lock()
	h.mu.status.Took = h.since(began)
	h.mu.Unlock()
	var silent time.Duration
	if tenure.challenged {
		silent = h.since(d.Since)
	}
	// A stop waits for a heartbeat in progress. After an abandoned one the witness could not be released, and the next host
	// would have to wait for a whole window.
	confirm := func(ctx context.Context) error { return tenure.confirm(context.WithoutCancel(ctx), h.ioTimeout()) }
	inst, err := h.opt.Start(Hosted{
		Device: tenure.log.Device, Journal: tenure.log.Journal,
		Generation: tenure.beat.Generation, Challenged: tenure.challenged, Silent: silent,
		Confirm: confirm,
	})
	if err != nil {
		return fmt.Errorf("start the witness's voter: %w", err)
	}
	defer inst.Stop()
	h.set("hosting", d.Why, tenure.last())
	due := h.opt.Clock.Now()
	others := due // since when another node has been the leader
	for {
		due = h.sleepUntilDue(ctx, due, inst.Done())
		select {
		case <-inst.Done():
			return fmt.Errorf("the witness's voter ended: %w", inst.Err())
		default:
		}
		if ctx.Err() != nil {
			inst.Stop()
			return tenure.release(h.ioTimeout())
		}
		if err := confirm(ctx); err != nil {
			return fmt.Errorf("the witness is lost: %w", err)
		}
		s := h.opt.Situation()
		if s.Leader == 0 || s.Leader == h.opt.Node {
			others = h.opt.Clock.Now()
		}
		if h.since(others) > patience || !s.Wanted {
			inst.Stop()
			h.opt.Log.Info("witness passed to the leader", zap.Uint64("leader", s.Leader))
			return tenure.release(h.ioTimeout())
		}
	}
}

// tenure is the time during which a node hosts the witness.
type tenure struct {
	held       Held
	log        Log
	challenged bool
	clock      Clock

	mu   sync.Locker // held while the block is written
	beat quorum.Beat
	err  error
}

// take makes this node the only one that can write to the place, and writes the first heartbeat of
// a new generation.
func take(ctx context.Context, place Place, opt Options, seen quorum.Beat, d quorum.Decision) (*tenure, error) {
	next := quorum.Beat{Generation: seen.Generation + 1, Host: opt.Node, Incarnation: opt.Incarnation, Voter: opt.Voter}
	held, err := place.Take(ctx, next)
	if err != nil {
		return nil, err
	}
	t := &tenure{held: held, challenged: d.Challenged, clock: opt.Clock, mu: opt.Clock.NewLock(), beat: next}
	// The former host is now fenced, so it can no longer change the stored data.
	last, old, err := readHead(ctx, place, opt.ClusterID, opt.Incarnation)
	if err != nil {
		return nil, err
	}
	if old { // from now on, no node of an earlier incarnation takes the witness back
		if err := retryOnAttention(func() error {
			return held.WriteHead(ctx, encodeLabel(opt.ClusterID, opt.Incarnation), labelOffset)
		}); err != nil {
			return nil, fmt.Errorf("write a new label: %w", err)
		}
	}
	if last.Generation != seen.Generation {
		return nil, fmt.Errorf("%w: node %d took generation %d meanwhile", disk.ErrConflict, last.Host, last.Generation)
	}
	if last != seen {
		t.challenged = false
	}
	if t.log, err = held.Log(ctx, opt.Voter, last, next); err != nil {
		return nil, err
	}
	if err := t.confirm(ctx, time.Minute); err != nil {
		return nil, err
	}
	// If a target loses its cache, this generation must not be used again.
	return t, held.Flush(ctx)
}

// last is the last heartbeat that was written.
func (t *tenure) last() quorum.Beat {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.beat
}

// confirm increments the counter: that succeeds only while this node holds the place.
func (t *tenure) confirm(ctx context.Context, limit time.Duration) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return t.err
	}
	ctx, cancel := t.clock.WithTimeout(ctx, limit)
	defer cancel()
	next := t.beat
	next.Counter++
	if err := t.held.WriteHead(ctx, encodeBeat(next), beatOffset); err != nil {
		t.err = err // permanently: the effect of that write is unknown
		return err
	}
	t.beat = next
	return nil
}

// release marks the witness as free, and releases the place.
func (t *tenure) release(limit time.Duration) error {
	ctx, cancel := t.clock.WithTimeout(context.Background(), limit)
	defer cancel()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err != nil {
		return t.err
	}
	t.err = disk.ErrClosed
	free := t.beat
	free.Counter++
	free.Released = true
	if err := t.held.WriteHead(ctx, encodeBeat(free), beatOffset); err != nil {
		return fmt.Errorf("release the witness: %w", err)
	}
	return t.held.Release(ctx)
}
