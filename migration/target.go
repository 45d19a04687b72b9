package migration

import (
	"fmt"
	"time"

	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// targetStage is the state of a Target.
type targetStage int

const (
	targetIdle      targetStage = iota
	targetPreparing             // the process is being created
	targetBlocked               // the process exists, but its NICs are cut off
	targetReceiving             // memory is arriving
	targetLoaded                // complete and paused; waiting for ownership
	targetStarting              // the target owns the VM and must resume it
	targetOver
)

// networkTimeout is how long a target waits for its bridges. STP blocks a new port for twice the forward
// delay, which is at most 30 s (ip-link(8), forward_delay).
const networkTimeout = 75 * time.Second

// Target is the target's end of one migration. Use NewTarget, not the zero value. Its methods must
// not be called concurrently.
type Target struct {
	o       TargetOptions
	stage   targetStage
	since   time.Time // when the stage began
	silent  time.Time // since when there are no messages from the source; otherwise zero
	asked   time.Time // when the target last queried the owner
	retried time.Time // when Continue was last tried
	// renounced is when the target last tried to abort the migration in the database.
	renounced time.Time
	unsure    bool         // a Kill or silence came while the process was being created
	blocked   message.Text // why the NICs are cut off
	failed    message.Text // why QEMU did not run the VM
}

// NewTarget returns a target that waits for Offered. The options must be valid.
func NewTarget(o TargetOptions) *Target { return &Target{o: o.withDefaults()} }

// Step processes one input and returns what to do, in that order. now must not go backwards. After
// TargetFinished every input is ignored.
func (t *Target) Step(now time.Time, in TargetInput) []TargetEffect {
	if _, ok := in.(SourceSilent); ok && t.silent.IsZero() {
		t.silent = now
	}
	switch t.stage {
	case targetIdle:
		if _, ok := in.(Offered); ok {
			t.enter(now, targetPreparing)
			return []TargetEffect{Prepare{}}
		}
	case targetPreparing:
		return t.preparing(now, in)
	case targetBlocked:
		return t.awaitingNetwork(now, in)
	case targetReceiving:
		return t.receiving(now, in)
	case targetLoaded:
		return t.loaded(now, in)
	case targetStarting:
		return t.starting(now, in)
	case targetOver:
	}
	return nil
}

func (t *Target) enter(now time.Time, st targetStage) { t.stage, t.since = st, now }

// end kills the QEMU process, informs the source, and finishes.
func (t *Target) end(now time.Time, o TargetOutcome, why string, tell ...TargetEffect) []TargetEffect {
	t.enter(now, targetOver)
	effects := append([]TargetEffect{KillTargetQEMU{}}, tell...)
	return append(effects, TargetFinished{Outcome: o, Reason: why})
}

// preparing waits until the QEMU process has been created, because it cannot be killed before that.
func (t *Target) preparing(now time.Time, in TargetInput) []TargetEffect {
	switch in := in.(type) {
	case ToldKill, SourceSilent:
		t.unsure = true
	case PrepareFailed:
		return t.end(now, TargetEnded, in.Reason, SendFailed(in))
	case Prepared, NetworkBlocked:
		if t.unsure {
			return t.end(now, TargetEnded, "cancelled while the VM was being created", SendGone{})
		}
		t.enter(now, targetBlocked)
		return t.awaitingNetwork(now, in)
	}
	return nil
}

// awaitingNetwork delays the copy until the bridges forward the VM's frames. The VM runs on the source
// meanwhile, so the wait is not part of its pause, and the source needs no support for it.
func (t *Target) awaitingNetwork(now time.Time, in TargetInput) []TargetEffect {
	switch in := in.(type) {
	case Prepared:
		t.enter(now, targetReceiving)
		return []TargetEffect{SendReady{}}
	case NetworkBlocked:
		t.blocked = in.Reason
		return []TargetEffect{SendWaiting(in)}
	case PrepareFailed:
		return t.end(now, TargetEnded, in.Reason, SendFailed(in))
	case ToldKill, SourceSilent, TargetLost:
		return t.receiving(now, in)
	}
	if now.Sub(t.since) > networkTimeout {
		why := catalog.TargetNetworkBlocked.With(networkTimeout, t.blocked)
		return t.end(now, TargetEnded, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
	}
	return nil
}

func (t *Target) receiving(now time.Time, in TargetInput) []TargetEffect {
	switch in := in.(type) {
	case ToldKill:
		return t.end(now, TargetEnded, "the source cancelled the migration", SendGone{})
	case SourceSilent:
		return t.end(now, TargetEnded, "the connection to the source was lost: "+in.Reason)
	case TargetLost:
		why := catalog.TargetQEMUExitedBecause.With(in.CodedReason.Or(in.Reason))
		return t.end(now, TargetEnded, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
	case ToldRun:
		// This is always wrong: ownership passes only to a complete target.
		const why = "the target was told to run the VM before the transfer was complete"
		reason := catalog.RunBeforeTransfer.With()
		return t.end(now, TargetFromDisk, why, SendFailed{Reason: reason.String(), CodedReason: reason})
	case TargetStatus:
		switch {
		case in.Run == Running:
			const why = "the VM was resumed before the transfer was complete"
			reason := catalog.ResumedBeforeTransfer.With()
			return t.end(now, TargetEnded, why, SendFailed{Reason: reason.String(), CodedReason: reason})
		case in.Transfer == TransferFailed:
			why := catalog.VMNotLoaded.With(in.Reason)
			return t.end(now, TargetEnded, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
		case in.Transfer == TransferCompleted && in.Run == Paused:
			t.enter(now, targetLoaded)
			return []TargetEffect{SendLoaded{}}
		}
	}
	return nil
}

// loaded waits for ownership: from a message of the source or, if the source is silent, from the
// database. It must not run without either, and must not discard the memory while ownership may
// still come.
func (t *Target) loaded(now time.Time, in TargetInput) []TargetEffect {
	switch in := in.(type) {
	case ToldRun:
		return t.start(now)
	case ToldKill:
		return t.end(now, TargetEnded, "the source cancelled the migration", SendGone{})
	case TargetLost:
		why := catalog.TargetQEMUExitedBecause.With(in.CodedReason.Or(in.Reason))
		return t.end(now, TargetEnded, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
	case TargetStatus:
		if mutant.On("target runs unasked") {
			return t.start(now)
		}
		if in.Run == Running {
			const why = "the VM was resumed before this node owned it"
			reason := catalog.ResumedBeforeOwnership.With()
			return t.end(now, TargetEnded, why, SendFailed{Reason: reason.String(), CodedReason: reason})
		}
	case OwnerIs:
		switch {
		case in.Owner == OwnerSelf:
			return t.start(now)
		case in.Owner == OwnerElse && !t.renounced.IsZero():
			return t.end(now, TargetEnded, fmt.Sprintf("the source did not answer for %v, so the migration was aborted", t.o.Patience), SendGone{})
		case in.Owner == OwnerElse:
			return t.end(now, TargetEnded, "the VM does not belong to this node, and this migration can no longer change that", SendGone{})
		case in.Owner == OwnerPeer && !t.silent.IsZero() && now.Sub(t.silent) > t.o.Patience && now.Sub(t.renounced) >= t.o.Retry:
			// A source that hangs could continue and still switch the VM over.
			t.asked, t.renounced = now, now
			return []TargetEffect{Renounce{}}
		}
	}
	if t.silent.IsZero() || now.Sub(t.asked) < t.o.Retry {
		return nil
	}
	t.asked = now
	return []TargetEffect{AskOwner{}}
}

func (t *Target) start(now time.Time) []TargetEffect {
	t.enter(now, targetStarting)
	t.retried = now
	return []TargetEffect{Continue{}}
}

// starting resumes the VM, which the target now owns. Messages from the source are ignored.
func (t *Target) starting(now time.Time, in TargetInput) []TargetEffect {
	switch in := in.(type) {
	case TargetStatus:
		if in.Run == Running {
			t.enter(now, targetOver)
			return []TargetEffect{SendRunning{}, Announce{}, TargetFinished{Outcome: TargetRuns}}
		}
	case TargetLost:
		why := catalog.TargetQEMUExitedBecause.With(in.CodedReason.Or(in.Reason))
		return t.end(now, TargetFromDisk, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
	case ContinueFailed:
		t.failed = in.CodedReason.Or(in.Reason)
	}
	if now.Sub(t.since) > t.o.StartTimeout {
		why := catalog.VMDidNotRun.With(t.o.StartTimeout, t.failed)
		return t.end(now, TargetFromDisk, why.String(), SendFailed{Reason: why.String(), CodedReason: why})
	}
	if now.Sub(t.retried) < t.o.Retry {
		return nil
	}
	t.retried = now
	return []TargetEffect{Continue{}}
}
