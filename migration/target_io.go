package migration

import "quorate/internal/message"

// TargetInput is an input of the target's end.
type TargetInput interface{ targetInput() }

// Inputs of a Target.
type (
	// Offered means that the source asks for the VM to be created.
	Offered struct{}
	// Prepared means that the VM's process is ready to receive.
	Prepared struct{}
	// NetworkBlocked means that the VM's process is ready, but a bridge does not forward the frames of its
	// NICs yet. Prepared follows when it does.
	NetworkBlocked struct{ Reason message.Text }
	// PrepareFailed means that the QEMU process could not be created and was cleaned up.
	PrepareFailed struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// TargetStatus is the status that the target's QEMU reports.
	TargetStatus struct {
		Run      Run
		Transfer Transfer
		Reason   string // why the transfer failed
	}
	// TargetLost means that the target's process has ended.
	TargetLost struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// ToldRun is the source's message that this end owns the VM.
	ToldRun struct{}
	// ToldKill is the source's request to end the process.
	ToldKill struct{}
	// SourceSilent means that there will be no more messages from the source.
	SourceSilent struct{ Reason string }
	// OwnerIs is the response to AskOwner.
	OwnerIs struct{ Owner Owner }
	// ContinueFailed means that QEMU could not run the VM.
	ContinueFailed struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// TargetTick reports the time. It is needed about every 100 ms.
	TargetTick struct{}
)

func (Offered) targetInput()        {}
func (Prepared) targetInput()       {}
func (NetworkBlocked) targetInput() {}
func (PrepareFailed) targetInput()  {}
func (TargetStatus) targetInput()   {}
func (TargetLost) targetInput()     {}
func (ToldRun) targetInput()        {}
func (ToldKill) targetInput()       {}
func (SourceSilent) targetInput()   {}
func (OwnerIs) targetInput()        {}
func (ContinueFailed) targetInput() {}
func (TargetTick) targetInput()     {}

// TargetEffect is something that the target's agent must do.
type TargetEffect interface{ targetEffect() }

// Effects of a Target. They are executed in this order.
type (
	// Prepare means: create the VM's process, paused, and make it listen.
	Prepare struct{}
	// SendReady tells the source that the VM's process is ready.
	SendReady struct{}
	// SendWaiting tells the source why the target is not ready yet.
	SendWaiting struct{ Reason message.Text }
	// SendLoaded tells the source that the VM is complete and paused.
	SendLoaded struct{}
	// SendRunning tells the source that the VM runs here.
	SendRunning struct{}
	// SendGone tells the source that the process here has ended.
	SendGone struct{}
	// SendFailed tells the source that this end failed, and why.
	SendFailed struct {
		Reason string
		// CodedReason is Reason with its code.
		CodedReason message.Text
	}
	// KillTargetQEMU means: end the process and wait until it is gone.
	KillTargetQEMU struct{}
	// Continue means: resume the VM. This end owns it.
	Continue struct{}
	// Announce means: announce the VM's new location to the network switches.
	Announce struct{}
	// AskOwner means: ask the database who owns the VM.
	AskOwner struct{}
	// Renounce means: end the migration in the database, so that its switch can no longer be
	// committed, and then ask who owns the VM, as AskOwner does.
	Renounce struct{}
	// TargetFinished is the last effect.
	TargetFinished struct {
		Outcome TargetOutcome
		Reason  string
	}
)

func (Prepare) targetEffect()        {}
func (SendReady) targetEffect()      {}
func (SendWaiting) targetEffect()    {}
func (SendLoaded) targetEffect()     {}
func (SendRunning) targetEffect()    {}
func (SendGone) targetEffect()       {}
func (SendFailed) targetEffect()     {}
func (KillTargetQEMU) targetEffect() {}
func (Continue) targetEffect()       {}
func (Announce) targetEffect()       {}
func (AskOwner) targetEffect()       {}
func (Renounce) targetEffect()       {}
func (TargetFinished) targetEffect() {}

// TargetOutcome is the outcome of a migration on the target.
type TargetOutcome int

// The outcomes on the target.
const (
	// TargetNone: the migration has not ended.
	TargetNone TargetOutcome = iota
	// TargetRuns: the VM runs here.
	TargetRuns
	// TargetEnded: the process was ended; the VM does not belong to this end.
	TargetEnded
	// TargetFromDisk: this end owns the VM but has lost its memory: it must be started from its disk.
	TargetFromDisk
)

var targetOutcomeNames = [...]string{"none", "runs", "ended", "from-disk"}

// String is the outcome's name in messages.
func (o TargetOutcome) String() string {
	if o < 0 || int(o) >= len(targetOutcomeNames) {
		return "unknown"
	}
	return targetOutcomeNames[o]
}
