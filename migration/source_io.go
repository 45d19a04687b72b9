package migration

import (
	"time"

	"quorate/internal/message"
)

// SourceInput is an input of the source's end.
type SourceInput interface{ sourceInput() }

// Inputs of a Source. Reasons are texts for the operator.
type (
	// Begin starts the migration. With PauseFirst the VM is paused while its memory is copied,
	// for a QEMU that does not track all changes of a running VM.
	Begin struct{ PauseFirst bool }
	// TargetReady means that the target is ready for the VM, and which way of transfer it
	// supports: the offered one, or a simpler one.
	TargetReady struct{ Carriage Carriage }
	// TargetWaiting means that the target has created the VM, and waits for its network before it is ready.
	TargetWaiting struct{ Reason message.Text }
	// ItsTurn answers AwaitTurn: the copy may begin.
	ItsTurn struct{}
	// TargetFailed means that the target could not create, load or run the VM; its process has
	// ended or is ending.
	TargetFailed struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// TargetLoaded means that the target is complete and paused.
	TargetLoaded struct{}
	// TargetRunning means that the VM runs on the target.
	TargetRunning struct{}
	// TargetGone means that the target's process has ended, as requested.
	TargetGone struct{}
	// ControlLost means that there will be no more messages from the target.
	ControlLost struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// RelayBroken means that the migration stream broke. QEMU notices that itself; this input only supplies
	// the reason.
	RelayBroken struct{ Reason string }
	// TransferRefused means that QEMU refused to start.
	TransferRefused struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// SourceStatus is the status that the source's QEMU reports. It must have been requested after all
	// previous effects were executed. Transfer is TransferNone until QEMU has started this migration, because
	// until then its response may describe an earlier migration.
	SourceStatus struct {
		Run      Run
		Transfer Transfer
		Reason   string // why the transfer failed
		Sample   Sample
	}
	// SourceLost means that the source's process has ended.
	SourceLost struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// Answered carries the result of the switch proposal.
	Answered struct {
		Answer Answer
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// LimitBandwidth sets the bandwidth limit from now on, in bytes per second; 0: no limit.
	LimitBandwidth struct{ Rate int64 }
	// Cancel requests the end of the migration. It has no effect once ownership may have passed.
	Cancel struct{ Reason string }
	// Tick reports the time. It is needed about every 100 ms.
	Tick struct{}
)

func (Begin) sourceInput()           {}
func (TargetReady) sourceInput()     {}
func (TargetWaiting) sourceInput()   {}
func (ItsTurn) sourceInput()         {}
func (TargetFailed) sourceInput()    {}
func (TargetLoaded) sourceInput()    {}
func (TargetRunning) sourceInput()   {}
func (TargetGone) sourceInput()      {}
func (ControlLost) sourceInput()     {}
func (RelayBroken) sourceInput()     {}
func (TransferRefused) sourceInput() {}
func (SourceStatus) sourceInput()    {}
func (SourceLost) sourceInput()      {}
func (Answered) sourceInput()        {}
func (LimitBandwidth) sourceInput()  {}
func (Cancel) sourceInput()          {}
func (Tick) sourceInput()            {}

// Answer is the result of the switch proposal.
type Answer int

// The results of a switch proposal.
const (
	// AnswerUnknown: the proposal may or may not be, or become, committed.
	AnswerUnknown Answer = iota
	// AnswerCommitted: the target owns the VM.
	AnswerCommitted
	// AnswerRefused: the source owns the VM, and no earlier proposal can change that.
	AnswerRefused
	// AnswerSuperseded: neither end owns the VM.
	AnswerSuperseded
)

// SourceEffect is something that the source's agent must do.
type SourceEffect interface{ sourceEffect() }

// Effects of a Source. They are executed in this order.
type (
	// PrepareTarget means: tell the target to create the VM.
	PrepareTarget struct{}
	// AwaitTurn means: answer with ItsTurn once the copy may begin, or with Cancel.
	AwaitTurn struct{}
	// PauseSource means: pause the source's CPUs. It comes before StartTransfer.
	PauseSource struct{}
	// StartTransfer means: open the relay, configure QEMU and make it send, with the given allowed
	// pause and the way of transfer agreed with the target, within a bandwidth limit (bytes per
	// second, 0: none). Throttle: the VM may be throttled later, which QEMU must know in
	// advance.
	StartTransfer struct {
		PauseLimit time.Duration
		Carriage   Carriage
		Bandwidth  int64
		Throttle   bool
	}
	// SetPauseLimit means: change the pause that QEMU may use.
	SetPauseLimit struct{ PauseLimit time.Duration }
	// SetBandwidth means: limit QEMU to this number of bytes per second; 0: no limit.
	SetBandwidth struct{ Rate int64 }
	// SetThrottle means: let QEMU take this share of its CPU time from the VM, in percent.
	SetThrottle struct{ Percent int }
	// Note is a message for the operator.
	Note struct {
		Text string
		// CodedText is Text with its code.
		CodedText message.Text
	}
	// ContinueTransfer means: tell QEMU to send the last part.
	ContinueTransfer struct{}
	// CloseRelay means: break the stream permanently. QEMU then aborts.
	CloseRelay struct{}
	// KillTarget means: tell the target to end its process; it answers with TargetGone.
	KillTarget struct{}
	// ProposeSwitch means: propose that ownership passes, and report the answer. It is repeated
	// after AnswerUnknown.
	ProposeSwitch struct{}
	// TellRun means: tell the target that it owns the VM.
	TellRun struct{}
	// ResumeSource means: resume the VM on the source.
	ResumeSource struct{}
	// KillSource means: end the source's process.
	KillSource struct{}
	// SourceFinished is the last effect.
	SourceFinished struct {
		Outcome Outcome
		Reason  string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
)

func (PrepareTarget) sourceEffect()    {}
func (AwaitTurn) sourceEffect()        {}
func (PauseSource) sourceEffect()      {}
func (StartTransfer) sourceEffect()    {}
func (SetPauseLimit) sourceEffect()    {}
func (SetBandwidth) sourceEffect()     {}
func (SetThrottle) sourceEffect()      {}
func (Note) sourceEffect()             {}
func (ContinueTransfer) sourceEffect() {}
func (CloseRelay) sourceEffect()       {}
func (KillTarget) sourceEffect()       {}
func (ProposeSwitch) sourceEffect()    {}
func (TellRun) sourceEffect()          {}
func (ResumeSource) sourceEffect()     {}
func (KillSource) sourceEffect()       {}
func (SourceFinished) sourceEffect()   {}

// Outcome is the outcome of a migration.
type Outcome int

// The outcomes.
const (
	// OutcomeNone: the migration has not ended.
	OutcomeNone Outcome = iota
	// Moved: the VM runs on the target.
	Moved
	// MovedUnseen: the target owns the VM, but has not reported that it runs; it will run it,
	// or start it from its disk.
	MovedUnseen
	// Stayed: the VM runs on the source, as before.
	Stayed
	// StayedUnseen: the source owns the VM, but its QEMU does not answer.
	StayedUnseen
	// Superseded: neither end owns the VM; both processes were ended.
	Superseded
	// Lost: the source's QEMU has ended, and the source still owns the VM.
	Lost
)

var outcomeNames = [...]string{"none", "moved", "moved-unseen", "stayed", "stayed-unseen", "superseded", "lost"}

// String is the outcome's name in messages.
func (o Outcome) String() string {
	if o < 0 || int(o) >= len(outcomeNames) {
		return "unknown"
	}
	return outcomeNames[o]
}
