package migration

// Action is what to do with a VM's process that was found after a restart of the migration's agent.
type Action int

// The actions.
const (
	// ActLeave: the process is already in the right state.
	ActLeave Action = iota
	// ActResume: resume the VM.
	ActResume
	// ActKill: kill the process, because this node does not own the VM.
	ActKill
	// ActRestart: kill the process and boot the VM from disk. This node owns the VM, but its memory is
	// incomplete.
	ActRestart
	// ActWait: nothing yet; check again later.
	ActWait
)

var actionNames = [...]string{"leave", "resume", "kill", "restart", "wait"}

// String is the action's name in messages.
func (a Action) String() string {
	if a < 0 || int(a) >= len(actionNames) {
		return "unknown"
	}
	return actionNames[a]
}

// Recover decides what to do with a process from its run state, the state of its latest transfer,
// and the owner of the VM. incoming tells that it was started as the target of a migration.
//
// If the process is Sent, OwnerSelf must not come from reading the database, because an earlier
// proposal to switch may still be committed. It must come from a commit that invalidates all
// earlier proposals (a raised epoch).
func Recover(incoming bool, run Run, t Transfer, owner Owner) Action {
	// A former target that has since started another migration is treated as a source, paused or not.
	if incoming && (run == Awaiting || run == Paused && (t == TransferCompleted || t == TransferNone)) {
		return recoverTarget(run, t, owner)
	}
	if owner == OwnerPeer || owner == OwnerElse {
		return ActKill
	}
	switch {
	case run == Finishing, run == Paused && t.inFlight():
		return ActWait // the stream is broken, so the transfer is about to fail or complete
	case run != Sent && run != Paused:
		return ActLeave // running, or in a state that does not belong to a migration
	case owner == OwnerSelf:
		// Sent, paused for the copy, or started and not resumed yet.
		return ActResume
	}
	return ActWait
}

// recoverTarget is Recover for a process that was the target of a migration and never ran.
func recoverTarget(run Run, t Transfer, owner Owner) Action {
	if run == Paused && t == TransferCompleted {
		switch owner {
		case OwnerSelf:
			return ActResume
		case OwnerElse:
			return ActKill
		}
		return ActWait // the source may be committing the switch right now
	}
	if owner == OwnerSelf {
		return ActRestart
	}
	return ActKill // an incomplete target can never become the owner
}
