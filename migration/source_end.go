package migration

import (
	"time"

	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/mutant"
)

// abort ends the migration while the source certainly owns the VM.
func (s *Source) abort(now time.Time, why message.Text) []SourceEffect {
	s.reason, s.fresh = why, false
	s.enter(now, stageAborting, s.phase)
	effects := []SourceEffect{CloseRelay{}, KillTarget{}}
	return append(effects, s.aborting(now)...)
}

// aborting waits until the source runs, and resumes it if QEMU does not do so itself. The target
// never runs without ownership, so there is no reason to wait for an unreachable one for longer
// than KillTimeout.
func (s *Source) aborting(now time.Time) []SourceEffect {
	waited := now.Sub(s.since)
	st := s.status
	switch {
	case s.qemuGone:
		return s.finish(now, Lost)
	case s.fresh && st.Run == Running && !st.Transfer.inFlight():
		return s.finish(now, Stayed)
	case !s.started:
		return s.finish(now, Stayed) // QEMU never got a command
	case waited > s.o.AbortTimeout:
		s.reason = message.Concat(s.reason, catalog.SourceNotResumed.With(s.o.AbortTimeout))
		return s.finish(now, StayedUnseen)
	}
	complete := st.Transfer == TransferCompleted && st.Run == Sent
	stuck := st.Transfer == TransferFailed && st.Run != Running && waited > s.o.ResumeGrace
	left := s.pauseFirst && st.Run != Running && !st.Transfer.inFlight()
	if !s.fresh || !complete && !stuck && !left {
		return nil
	}
	if !s.peerGone && waited <= s.o.KillTimeout {
		return nil
	}
	if !s.resumed.IsZero() && now.Sub(s.resumed) < s.o.Retry {
		return nil
	}
	s.resumed = now
	return []SourceEffect{ResumeSource{}}
}

// switching waits for the result of the switch proposal and ignores all other inputs.
func (s *Source) switching(now time.Time, in SourceInput) []SourceEffect {
	a, ok := in.(Answered)
	if !ok || !s.asked {
		if s.asked || now.Before(s.askNext) {
			return nil
		}
		s.asked = true
		return []SourceEffect{ProposeSwitch{}}
	}
	s.asked = false
	if a.Answer == AnswerUnknown && mutant.On("unknown is no") {
		a.Answer = AnswerRefused
	}
	switch a.Answer {
	case AnswerCommitted:
		s.enter(now, stageCommitted, PhaseAnnounce)
		return append([]SourceEffect{TellRun{}}, s.committed(now, nil)...)
	case AnswerRefused:
		return s.abort(now, catalog.SwitchRefused.With(a.CodedReason.Or(a.Reason)))
	case AnswerSuperseded:
		s.reason = catalog.NeitherNodeOwns.With(a.CodedReason.Or(a.Reason))
		return append([]SourceEffect{CloseRelay{}, KillTarget{}, KillSource{}}, s.finish(now, Superseded)...)
	default:
		s.reason = catalog.DatabaseWasSilent.With(a.CodedReason.Or(a.Reason))
		s.askNext = now.Add(s.o.Retry)
		return nil
	}
}

// committed waits until the target runs, and ends the source in any case, because the VM no
// longer belongs to it.
func (s *Source) committed(now time.Time, in SourceInput) []SourceEffect {
	if _, ok := in.(TargetRunning); ok {
		return append([]SourceEffect{KillSource{}, CloseRelay{}}, s.finish(now, Moved)...)
	}
	why := message.Text{}
	if in != nil {
		why = s.abortReason(in)
		if _, cancelled := in.(Cancel); cancelled {
			why = message.Text{} // too late to cancel
		}
		if _, lost := in.(SourceLost); lost {
			why = message.Text{} // the source process is no longer needed
		}
	} else if s.peerGone {
		why = catalog.TargetLostInSwitch.With()
	}
	if why.IsZero() && now.Sub(s.since) > s.o.RunTimeout {
		why = catalog.TargetDidNotRun.With(s.o.RunTimeout)
	}
	if why.IsZero() {
		return nil
	}
	s.reason = why
	return append([]SourceEffect{KillSource{}, CloseRelay{}}, s.finish(now, MovedUnseen)...)
}

func (s *Source) finish(now time.Time, o Outcome) []SourceEffect {
	s.enter(now, stageOver, PhaseOver)
	s.outcome = o
	if o == Moved {
		s.reason = message.Text{}
	}
	return []SourceEffect{SourceFinished{Outcome: o, Reason: s.reason.String(), CodedReason: s.reason}}
}
