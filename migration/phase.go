package migration

// Phase is the phase of a migration, for operators.
type Phase int

// The phases, in their order.
const (
	// PhasePrepare: checks; the target creates the VM and waits.
	PhasePrepare Phase = iota
	// PhaseCopy: memory is sent, in rounds that repeat what has changed meanwhile.
	PhaseCopy
	// PhaseSettle: the remaining memory is small enough to be sent within the allowed pause.
	PhaseSettle
	// PhaseFinish: the source is paused; the rest is sent.
	PhaseFinish
	// PhaseSwitch: both are complete and paused; ownership passes.
	PhaseSwitch
	// PhaseAnnounce: the target runs and announces itself; the source is removed.
	PhaseAnnounce
	// PhaseOver: the migration has ended, successfully or not.
	PhaseOver
)

var phaseNames = [...]string{"prepare", "copy", "settle", "finish", "switch", "announce", "over"}

// String is the phase's name in messages.
func (p Phase) String() string {
	if p < 0 || int(p) >= len(phaseNames) {
		return "unknown"
	}
	return phaseNames[p]
}

// Run is the run state of a VM, as far as a migration needs it.
type Run int

// The states of a VM.
const (
	// RunOther is any other state, such as a disk error.
	RunOther Run = iota
	// Running means that the VM is running.
	Running
	// Paused means that the VM is paused and can be resumed.
	Paused
	// Awaiting means that the VM is waiting for an incoming migration.
	Awaiting
	// Finishing means that a migration in progress has paused the VM.
	Finishing
	// Sent means that the VM is paused and was sent completely.
	Sent
)

// Transfer is the state of QEMU's own migration.
type Transfer int

// The states of a transfer.
const (
	// TransferNone: no transfer has started.
	TransferNone Transfer = iota
	// TransferActive: memory is sent.
	TransferActive
	// TransferWaiting: QEMU waits for the command to send the last part.
	TransferWaiting
	// TransferDevice: the last part is being sent.
	TransferDevice
	// TransferCompleted: everything was sent, or was loaded.
	TransferCompleted
	// TransferFailed: the transfer failed or was cancelled.
	TransferFailed
)

// inFlight reports whether a transfer has started and not ended.
func (t Transfer) inFlight() bool {
	return t == TransferActive || t == TransferWaiting || t == TransferDevice
}

// Owner says which node may run the VM according to the database, relative to one end of the migration.
type Owner int

// The possible owners.
const (
	// OwnerUnknown: the database does not answer.
	OwnerUnknown Owner = iota
	// OwnerSelf: this end.
	OwnerSelf
	// OwnerPeer: the other end of the migration.
	OwnerPeer
	// OwnerElse: neither of them.
	OwnerElse
)
