package agent

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/migration"
	"quorate/migration/migrationpb"
)

// tickEvery is the interval at which the state machines receive the current time.
const tickEvery = 50 * time.Millisecond

// SourceConfig configures one migration on its source.
type SourceConfig struct {
	// ID is the migration's ID; each attempt has a new one.
	ID string
	// Offer describes the VM to the target.
	Offer *migrationpb.Offer
	// Machine is the VM's QEMU process.
	Machine QEMU
	// Dial opens a connection to the target's Server.
	Dial func(ctx context.Context) (net.Conn, error)
	// Switch proposes the transfer of ownership to the target and returns the result; an error accompanies
	// AnswerUnknown. Switch is then called again, and must propose nothing new if the first proposal was
	// committed. AnswerRefused must be final, as package migration requires.
	Switch func(ctx context.Context) (migration.Answer, error)
	// Turn blocks, without a timeout, until the copy may begin. It is called once the target is ready. An
	// error aborts the migration. If Turn is nil, the copy begins immediately.
	Turn func(ctx context.Context) error
	// Progress is called with the progress ten times a second; may be nil.
	Progress func(migration.Progress)
	// Options are the limits of the migration.
	Options migration.SourceOptions
	// Carriage holds the options for transferring the VM's memory. If the target does not support them,
	// simpler options are used.
	Carriage migration.Carriage
	// Note is called with messages about corrective measures and transfer options; may be nil.
	Note func(text string)
	// CodedNote is Note for texts with codes.
	CodedNote func(message.Text)
	// TrustQEMU copies the memory of a running VM even if QEMU is known to lose some changes. It is for
	// measurements.
	TrustQEMU bool
	// PauseBeforeSwitchover makes QEMU wait before the last part. It has no advantage and exists for tests.
	PauseBeforeSwitchover bool
	// Log gets each step; nil logs nothing.
	Log *zap.Logger
}

// Validate returns everything that is missing.
func (c SourceConfig) Validate() error {
	var faults []error
	missing := func(absent bool, field string) {
		if absent {
			faults = append(faults, fmt.Errorf("agent: SourceConfig.%s is missing", field))
		}
	}
	missing(c.ID == "", "ID")
	missing(c.Offer == nil, "Offer")
	missing(c.Machine == nil, "Machine")
	missing(c.Dial == nil, "Dial")
	missing(c.Switch == nil, "Switch")
	return errors.Join(append(faults, c.Options.Validate(), c.Carriage.Validate())...)
}

// Result is the result of a migration.
type Result struct {
	Outcome migration.Outcome
	// Reason explains why the migration failed.
	Reason string
	// Total is the time from beginning to end, without waiting for its turn.
	Total time.Duration
	// Pause is how long the VM was paused: from QEMU's STOP on the source until the source learned that it
	// runs again; 0 if it never did.
	Pause time.Duration
	// QEMUPause is the part of the downtime that QEMU reports.
	QEMUPause time.Duration
	// Bytes is the amount of data from the relay to the target.
	Bytes int64
	// Rounds is the number of rounds in which memory was sent.
	Rounds int64
	// Carriage is how memory was transferred.
	Carriage migration.Carriage
	// Phases is the duration of each phase.
	Phases map[migration.Phase]time.Duration
	// CodedReason is Reason with its code.
	CodedReason message.Text
}

// Source controls one migration on the source node.
type Source struct {
	c      SourceConfig
	log    *zap.Logger
	step   *migration.Source
	inputs chan migration.SourceInput
	later  []migration.SourceInput // Run's own inputs, which are handled first
	looks  chan report
	over   chan struct{} // closed when Run accepts no more inputs
	watch  *watcher
	relay  *relay
	wg     sync.WaitGroup

	mu struct {
		sync.Mutex
		control *control // nil until connected, and after the connection is lost
	}

	forwarding atomic.Bool // the target has checked that its bridges forward the VM's frames
	begun      atomic.Bool // QEMU has started this migration
	bitmaps    bitmapStall
	unpaused   error // the error of pausing a VM that must be paused during the copy
	result     Result
	began      time.Time
	ready      time.Time // when the migration began to wait for its turn
	phase      migration.Phase
	phased     time.Time
}

// NewSource validates the configuration. Nothing happens before Run. A VM may be in only one migration at a
// time; this package does not check that.
func NewSource(c SourceConfig) (*Source, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	s := &Source{
		c: c, log: c.Log.With(zap.String("migration", c.ID), zap.String("vm", c.Offer.GetVm())),
		step: migration.NewSource(c.Options), inputs: make(chan migration.SourceInput, 64), looks: make(chan report),
		over:  make(chan struct{}),
		watch: newWatcher(c.Machine),
	}
	s.relay = &relay{broken: func(err error) { s.tell(migration.RelayBroken{Reason: err.Error()}) }}
	s.result.Phases = make(map[migration.Phase]time.Duration)
	return s, nil
}

// Cancel aborts the migration, leaving the VM on the source. It has no effect once ownership may have passed.
func (s *Source) Cancel(reason string) { s.tell(migration.Cancel{Reason: reason}) }

// LimitBandwidth changes the bandwidth limit, in bytes per second; 0: no limit.
func (s *Source) LimitBandwidth(rate int64) { s.tell(migration.LimitBandwidth{Rate: rate}) }

// tell sends an input to Run from another goroutine.
func (s *Source) tell(in migration.SourceInput) {
	select {
	case s.inputs <- in:
	case <-s.over:
	}
}

// Run migrates the VM and returns when the migration has ended, with or without success. If the context is
// cancelled first, the outcome is OutcomeNone: the connections are closed, both processes are left as they
// are, and Recover decides what to do.
func (s *Source) Run(ctx context.Context) Result {
	ctx, cancel := context.WithCancel(ctx)
	s.began = time.Now()
	s.phased = s.began
	s.wg.Go(func() { s.watch.run(ctx, func(r report) { s.look(ctx, r) }) })
	s.wg.Go(func() {
		if s.c.Machine.Wait(ctx) == nil {
			reason := catalog.SourceProcessLost.With()
			s.tell(migration.SourceLost{Reason: reason.String(), CodedReason: reason})
		}
	})
	s.loop(ctx)
	close(s.over)
	s.finish()
	cancel()
	s.relay.close()
	s.hangUp()
	s.relay.wg.Wait()
	s.wg.Wait()
	return s.result
}

// loop feeds inputs to the state machine until the migration finishes.
func (s *Source) loop(ctx context.Context) {
	ticker := time.NewTicker(tickEvery)
	defer ticker.Stop()
	started := false
	for {
		if len(s.later) > 0 {
			next := s.later[0]
			s.later = s.later[1:]
			if s.advance(ctx, next) {
				return
			}
			continue
		}
		var in migration.SourceInput
		select {
		case <-ctx.Done():
			reason := catalog.MigrationAgentEnded.With(message.OfError(context.Cause(ctx)))
			s.result.Reason, s.result.CodedReason = reason.String(), reason
			return
		case in = <-s.inputs:
		case r := <-s.looks:
			if r.generation != s.watch.generation.Load() {
				continue // the report may predate the latest command
			}
			in = s.statusOf(r)
		case <-ticker.C:
			in = migration.Tick{}
		}
		if s.advance(ctx, in) {
			return
		}
		if _, ok := in.(migration.SourceStatus); ok && !started {
			started = true // QEMU responds
			s.later = append(s.later, migration.Begin{PauseFirst: s.pauseFirst(ctx)})
		}
		if !started && time.Since(s.began) > qmp.DefaultTimeout {
			reason := catalog.SourceQEMUSilent.With()
			s.result.Outcome = migration.StayedUnseen
			s.result.Reason, s.result.CodedReason = reason.String(), reason
			return
		}
	}
}

// pauseFirst reports whether the VM must be paused while its memory is copied.
func (s *Source) pauseFirst(ctx context.Context) bool {
	if s.c.TrustQEMU {
		return false
	}
	mon, err := s.c.Machine.Monitor(ctx)
	if err != nil {
		return true // QEMU responded a moment ago, so assume the worst
	}
	kvm, err := mon.QueryKVM(ctx)
	if err != nil || mon.Version().LosesChanges(kvm) {
		s.log.Warn("the VM is paused while its memory is copied, because a QEMU before 9.0 loses changes without KVM; "+
			"use KVM or a newer QEMU to avoid the pause",
			zap.Stringer("qemu", mon.Version()), zap.Error(err))
		return true
	}
	return false
}

// look passes a report to the loop.
func (s *Source) look(ctx context.Context, r report) {
	s.endStall(ctx, r)
	select {
	case s.looks <- r:
	case <-ctx.Done():
	}
}

// statusOf converts a report to an input, and records the statistics for the result.
func (s *Source) statusOf(r report) migration.SourceStatus {
	in := migration.SourceStatus{Run: r.run, Reason: r.reason}
	if s.begun.Load() {
		in.Transfer, in.Sample = r.transfer, r.sample
		s.result.Rounds = max(s.result.Rounds, r.sample.Rounds)
		if r.transfer == migration.TransferCompleted {
			s.result.QEMUPause = time.Duration(r.info.Downtime) * time.Millisecond
		}
	}
	return in
}

// advance runs a step and executes its effects. It returns true at the end.
func (s *Source) advance(ctx context.Context, in migration.SourceInput) (over bool) {
	now := time.Now()
	effects := s.step.Step(now, in)
	if p := s.step.Phase(); p != s.phase {
		s.result.Phases[s.phase] += now.Sub(s.phased)
		s.phase, s.phased = p, now
	}
	if _, ok := in.(migration.ItsTurn); ok {
		s.began = s.began.Add(now.Sub(s.ready))
	}
	if _, ok := in.(migration.TargetRunning); ok {
		s.watch.resumed.Store(now.UnixNano())
	}
	for _, e := range effects {
		s.log.Debug("step", zap.Stringer("phase", s.phase), zap.String("effect", fmt.Sprintf("%T", e)))
		if f, ok := e.(migration.SourceFinished); ok {
			s.result.Outcome = f.Outcome
			s.result.Reason, s.result.CodedReason = f.Reason, f.CodedReason
			over = true
			continue
		}
		s.carryOut(ctx, e)
	}
	if st, ok := in.(migration.SourceStatus); ok && s.c.Progress != nil && (st.Sample.Total > 0 || over) {
		s.c.Progress(s.step.Progress(now))
	}
	return over
}

// finish completes the result.
func (s *Source) finish() {
	s.result.Total = time.Since(s.began)
	s.result.Bytes = s.relay.sent.Load()
	if stopped, resumed := s.watch.stopped.Load(), s.watch.resumed.Load(); stopped != 0 && resumed > stopped {
		s.result.Pause = time.Duration(resumed - stopped)
	}
	s.log.Info("the migration has ended", zap.Stringer("outcome", s.result.Outcome), zap.String("reason", s.result.Reason),
		zap.Duration("total", s.result.Total), zap.Duration("pause", s.result.Pause), zap.Int64("bytes", s.result.Bytes))
}
