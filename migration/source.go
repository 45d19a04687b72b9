package migration

import (
	"slices"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// stage is the state of a Source; phases are its presentation for operators.
type stage int

const (
	stageIdle      stage = iota
	stagePreparing       // the target creates the VM
	stageReady           // the target is ready, and this migration is queued
	stageCopying         // until both are complete and paused
	stageAborting        // the source still owns the VM and must resume it
	stageSwitching       // the switch was proposed, and only its result decides
	stageCommitted       // the target owns the VM
	stageOver
)

// Source is the source's end of one migration. Use NewSource, not the zero value. Its methods must
// not be called concurrently.
type Source struct {
	o     SourceOptions
	stage stage
	phase Phase
	since time.Time // when the stage began
	began time.Time
	// prepareLimit is PrepareTimeout, plus the time that the target may wait for its network.
	prepareLimit time.Duration

	reason   message.Text // the first error
	relay    string       // why the relay broke, which explains QEMU's error
	outcome  Outcome
	status   SourceStatus // the latest status from QEMU
	fresh    bool         // status arrived after the migration was aborted
	sent     bool         // the source is complete and paused
	loaded   bool         // the target is complete and paused
	qemuGone bool         // the source's process has ended
	peerGone bool         // the target's process has ended, or cannot be reached
	started  bool         // QEMU was told to send
	// pauseFirst: the VM is paused during the whole migration. QEMU does not resume it,
	// because it was already paused.
	pauseFirst bool
	continued  bool // QEMU was told to send the last part

	asked    bool      // a proposal is waiting for its result
	askNext  time.Time // when to propose again
	resumed  time.Time // when the source was last told to resume
	limit    time.Duration
	carriage Carriage // the transfer settings that the target accepted
	remedy   remedies
	meter    meter
	trend    convergence
}

// NewSource returns a source that waits for Begin. The options must be valid.
func NewSource(o SourceOptions) *Source {
	o = o.withDefaults()
	return &Source{o: o, prepareLimit: o.PrepareTimeout, remedy: remedies{list: o.Remedies, rate: o.Bandwidth}}
}

// Phase returns the phase of the migration.
func (s *Source) Phase() Phase { return s.phase }

// Step processes one input and returns what to do, in that order. now must not go backwards. After
// SourceFinished every input is ignored.
func (s *Source) Step(now time.Time, in SourceInput) []SourceEffect {
	switch in := in.(type) {
	case SourceStatus:
		s.status, s.fresh = in, true
		s.meter.add(now, in.Sample)
	case RelayBroken:
		s.relay = in.Reason
	case LimitBandwidth:
		return s.limitBandwidth(in.Rate)
	case SourceLost:
		s.qemuGone = true
	case TargetFailed, TargetGone, ControlLost:
		s.peerGone = true
	}
	switch s.stage {
	case stageIdle:
		if b, ok := in.(Begin); ok {
			s.began, s.pauseFirst = now, b.PauseFirst
			s.enter(now, stagePreparing, PhasePrepare)
			return []SourceEffect{PrepareTarget{}}
		}
		return nil
	case stagePreparing:
		return s.preparing(now, in)
	case stageReady:
		return s.ready(now, in)
	case stageCopying:
		return s.copying(now, in)
	case stageAborting:
		return s.aborting(now)
	case stageSwitching:
		return s.switching(now, in)
	case stageCommitted:
		return s.committed(now, in)
	case stageOver:
	}
	return nil
}

func (s *Source) enter(now time.Time, st stage, p Phase) {
	s.stage = st
	s.phase = p
	s.since = now
}

// abortReason returns why an input aborts the migration before the switch, or "".
func (s *Source) abortReason(in SourceInput) message.Text {
	switch in := in.(type) {
	case TargetFailed:
		return catalog.TargetFailed.With(in.CodedReason.Or(in.Reason))
	case TargetGone:
		return catalog.TargetQEMUExited.With()
	case ControlLost:
		return catalog.TargetUnreachable.With(in.CodedReason.Or(in.Reason))
	case TransferRefused:
		return catalog.QEMURefusedMigration.With(in.CodedReason.Or(in.Reason))
	case Cancel:
		return catalog.CancelledWithReason.With(in.Reason)
	case SourceLost:
		return catalog.SourceQEMUExited.With(in.CodedReason.Or(in.Reason))
	}
	return message.Text{}
}

func (s *Source) preparing(now time.Time, in SourceInput) []SourceEffect {
	if ready, ok := in.(TargetReady); ok {
		s.carriage = ready.Carriage
		s.enter(now, stageReady, PhasePrepare)
		return []SourceEffect{AwaitTurn{}}
	}
	if waiting, ok := in.(TargetWaiting); ok {
		s.prepareLimit = s.o.PrepareTimeout + networkTimeout
		text := catalog.WaitingForTargetNetwork.With(waiting.Reason)
		return []SourceEffect{Note{Text: text.String(), CodedText: text}}
	}
	why := s.abortReason(in)
	if why.IsZero() && now.Sub(s.since) > s.prepareLimit {
		why = catalog.TargetNotReady.With(s.prepareLimit)
	}
	if why.IsZero() {
		return nil
	}
	return s.abort(now, why)
}

// ready waits, without a timeout, until the migration may leave the queue.
func (s *Source) ready(now time.Time, in SourceInput) []SourceEffect {
	if _, ok := in.(ItsTurn); !ok {
		if why := s.abortReason(in); !why.IsZero() {
			return s.abort(now, why)
		}
		return nil
	}
	if s.status.Run != Running {
		return s.abort(now, catalog.SourceNotRunning.With())
	}
	s.began = s.began.Add(now.Sub(s.since)) // waiting for other migrations does not count
	s.started = true
	s.enter(now, stageCopying, PhaseCopy)
	s.limit = s.o.PauseLimit
	s.trend.start(now)
	start := StartTransfer{
		PauseLimit: s.limit, Carriage: s.carriage, Bandwidth: s.remedy.rate, Throttle: slices.Contains(s.o.Remedies, RemedyThrottle) &&
			!s.pauseFirst,
	}
	if s.pauseFirst {
		return []SourceEffect{PauseSource{}, start}
	}
	return []SourceEffect{start}
}

func (s *Source) copying(now time.Time, in SourceInput) []SourceEffect {
	if _, ok := in.(TargetLoaded); ok {
		s.loaded = true
	}
	st := s.status
	if st.Transfer == TransferCompleted && st.Run == Sent {
		s.sent = true
	}
	if s.loaded && (s.sent || s.qemuGone) && !s.peerGone {
		// The exit of the source's QEMU is harmless once the target has loaded the complete VM.
		s.enter(now, stageSwitching, PhaseSwitch)
		s.asked = true
		return []SourceEffect{ProposeSwitch{}}
	}
	_, isStatus := in.(SourceStatus)
	roundEnded := isStatus && s.trend.add(now, st.Sample)
	if why := s.failure(now, in); !why.IsZero() {
		return s.abort(now, why)
	}
	if !isStatus {
		return nil
	}
	switch st.Transfer {
	case TransferActive:
		return s.converge(now, roundEnded)
	case TransferWaiting:
		s.finishing(now)
		if !s.continued {
			s.continued = true
			return []SourceEffect{ContinueTransfer{}}
		}
	case TransferDevice, TransferCompleted:
		s.finishing(now)
	}
	return nil
}

// finishing records that the VM is paused by now.
func (s *Source) finishing(now time.Time) {
	if s.phase != PhaseFinish {
		s.enter(now, stageCopying, PhaseFinish)
	}
}

// failure returns why copying cannot continue, or nothing.
func (s *Source) failure(now time.Time, in SourceInput) message.Text {
	if why := s.abortReason(in); !why.IsZero() {
		return why
	}
	if s.status.Transfer == TransferFailed {
		why := catalog.QEMUAbortedMigration.With(s.status.Reason)
		if s.relay != "" {
			why = message.Concat(why, catalog.InParentheses.With(s.relay))
		}
		return why
	}
	return s.timedOut(now)
}

// timedOut returns which timeout of the copy has expired, or nothing.
func (s *Source) timedOut(now time.Time) message.Text {
	finishLimit := s.o.FinishTimeout + s.limit
	switch {
	case s.phase == PhaseFinish && now.Sub(s.since) > finishLimit:
		return catalog.FinalTransferTooLong.With(finishLimit.Round(time.Second))
	case s.o.Timeout > 0 && now.Sub(s.began) > s.o.Timeout:
		return catalog.MigrationTimedOut.With(s.o.Timeout, s.meter.dirty>>20, s.meter.rate>>20)
	case s.phase == PhaseFinish:
		return message.Text{}
	case now.Sub(s.trend.movedAt) > s.o.StallTimeout+s.limit: // QEMU does not respond during the final transfer
		return catalog.MigrationStalled.With(s.o.StallTimeout)
	case s.trend.futile(now, s.o.ProgressTimeout):
		return catalog.MigrationNotConverging.With(now.Sub(s.trend.progressAt).Round(time.Second), s.meter.dirty>>20, s.meter.rate>>20)
	}
	return message.Text{}
}

// converge distinguishes copying from settling, and applies remedies if the remaining memory does
// not become small enough after some rounds.
func (s *Source) converge(now time.Time, roundEnded bool) []SourceEffect {
	if s.status.Sample.Rounds > 1 && s.meter.fits(s.limit) {
		s.phase = PhaseSettle
		return nil
	}
	s.phase = PhaseCopy
	if s.pauseFirst {
		return nil
	}
	effects := s.remedy.choose(now, s.status.Sample.Rounds, s.trend.previous, roundEnded, s.limit, s.o)
	if len(effects) > 0 {
		s.trend.noteProgress(now)
	}
	for _, e := range effects {
		if p, ok := e.(SetPauseLimit); ok {
			s.limit = p.PauseLimit
		}
	}
	return effects
}

// limitBandwidth changes the bandwidth limit. If the limit was raised because the copy does not
// converge, it stays raised.
func (s *Source) limitBandwidth(rate int64) []SourceEffect {
	if rate == s.remedy.rate || rate < 0 || s.remedy.lifted && rate > 0 {
		return nil
	}
	s.remedy.rate = rate
	if s.stage != stageCopying || s.phase >= PhaseFinish {
		return nil
	}
	return []SourceEffect{SetBandwidth{Rate: rate}}
}

// Progress returns the progress of the migration.
func (s *Source) Progress(now time.Time) Progress {
	p := s.meter.progress(s.limit)
	p.Phase = s.phase
	if !s.began.IsZero() {
		p.Elapsed = now.Sub(s.began)
	}
	return p
}
