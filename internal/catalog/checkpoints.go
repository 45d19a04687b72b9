package catalog

// Events about checkpoints.
var (
	TrashFailed = event("trash-failed", warning,
		"{entry} is lost, because it could not be moved to the trash of {volume}: {cause}")
	CheckpointDeleted = event("checkpoint-deleted", info, "the checkpoint {checkpoint} of {vm} is deleted")
	CheckpointRenamed = event("checkpoint-renamed", info, "the checkpoint {checkpoint} of {vm} is now named {name}")
	CheckpointsFound  = event("checkpoints-found", info, "checkpoints of {vm} were found in its directory: {number}")
	CheckpointOld     = event("checkpoint-old", warning,
		"the checkpoint {checkpoint} of {vm} is more than a week old. Checkpoints take space and slow the disks down: {remedy}")
	CheckpointsLarge = event("checkpoints-large", warning,
		"the checkpoints of {vm} take {large:MiB} MiB on {volume}, more than half the size of its disks: {remedy}")
	CheckpointFailed   = event("checkpoint-failed", warning, "{text}: {reason}")
	CheckpointReverted = event("checkpoint-reverted", byState,
		"{vm} was reverted to the checkpoint {checkpoint}: the data written since then is discarded")
	CheckpointFailedStaysOff = event("checkpoint-failed.stays-off", warning,
		"{vm} stays off after it was reverted to the checkpoint {checkpoint}: {cause}")
	CheckpointMade        = event("checkpoint-made", info, "the checkpoint {checkpoint} of {vm} is made{details}")
	CheckpointMerged      = event("checkpoint-merged", info, "the deleted checkpoint {checkpoint} of {vm} is merged")
	CheckpointFailedMerge = event("checkpoint-failed.merge", warning,
		"deleted checkpoints of {vm} cannot be merged, which is retried every minute: {fault}")
	CheckpointFailedNotThawed = event("checkpoint-failed.not-thawed", severe, "the guest of {vm} was not thawed: {cause}")
)

// Refusals about checkpoints.
var (
	VMIsBusy          = phrase("vm-is-busy", "{vm} is busy: {reason}")
	CheckpointNeedsVM = phrase("checkpoint-needs-vm", "{vm} is not a VM: only VMs have checkpoints")
	OwnerOfVMDown     = phrase("owner-of-vm-down", "{node}, which owns {vm}, is down")
	NoMemoryToKeep    = refusalOf("memory", "no-memory-to-keep",
		"{vm} is not running (it is {state:word}), so it has no memory to keep: leave out --memory")
	FreezeWithMemory = refusalOf("freeze", "freeze-with-memory",
		"a checkpoint with memory would resume {vm} with frozen file systems: leave out --freeze or --memory")
	FreezeOfSavedVM = refusalOf("freeze", "freeze-of-saved-vm",
		"{vm} is saved, so its guest cannot be frozen: start it first, or leave out --freeze")
	CheckpointWrongState = phrase("checkpoint-wrong-state",
		"{vm} is {state:word}: a checkpoint can be made only while it runs or is off")
	TooManyCheckpoints = phrase("too-many-checkpoints",
		"{vm} has {max_checkpoints} checkpoints, which is the limit: delete one with `{action}`",
		"checkpoint delete {vm:sh} NAME")
	CheckpointExists = refusalOf("name", "checkpoint-exists",
		"{vm} already has a checkpoint named {name:q}: choose another name")
	NoSuchCheckpointID = phrase("no-such-checkpoint-id",
		"{vm} has no checkpoint {id}: see `{action}`",
		"checkpoint list {vm:sh}")
	CheckpointCommandEmpty = phrase("checkpoint-command-empty", "the command to delete checkpoints of {vm} names no checkpoint")
	CheckpointListDamaged  = phrase("checkpoint-list-damaged",
		"the list of checkpoints in the directory of {vm} is damaged: restore the VM from a backup")
	VMWithoutCheckpoints   = phrase("vm-without-checkpoints", "{vm} has no checkpoints")
	VMInTransition         = phrase("vm-in-transition", "{vm} is being started, stopped, moved or changed")
	CheckpointWorkEnded    = phrase("checkpoint-work-ended", "checkpoint operation {work} of {vm} has ended")
	CheckpointReportEmpty  = phrase("checkpoint-report-empty", "the report on the checkpoints of {vm} is empty")
	CheckpointRequestEnded = phrase("checkpoint-request-ended", "request {request} for the checkpoints of {vm} has ended")
	VMWithoutDisks         = phrase("vm-without-disks", "{vm} has no disks")
	VMIsNotOff             = phrase("vm-is-not-off", "{vm} is not off")
	CheckpointNotMarked    = phrase("checkpoint-not-marked", "checkpoint {id} of {vm} is not marked for merging")
	GuestNotFreezable      = phrase("guest-not-freezable", "its guest cannot be frozen")
	FreezeFailed           = refusalOf("freeze", "freeze-failed", "{cause}: check its guest agent, or leave out --freeze")
	CheckpointIndexDamaged = phrase("checkpoint-index-damaged",
		"{path} is damaged: remove it if `{action}` shows the checkpoints, and the cluster writes it again: {cause}",
		"checkpoint list")
	DiskChangesPending = phrase("disk-changes-pending",
		"the VM has disk changes pending for its next start: stop it and start it first")
	DisksDifferFromCheckpoints = phrase("disks-differ-from-checkpoints",
		"the VM's settings list different disks than its checkpoints: delete those checkpoints first")
	CheckpointIndexUnreadable = phrase("checkpoint-index-unreadable", "read the checkpoint index: {cause}")
	CheckpointIndexUnwritable = phrase("checkpoint-index-unwritable", "write the checkpoint index: {cause}")
	UnusedFilesNotRemoved     = phrase("unused-files-not-removed", "remove files that are not needed any more: {cause}")
	StoppedMeanwhile          = phrase("stopped-meanwhile", "the VM was stopped meanwhile")
	DisksUnchanged            = phrase("disks-unchanged", "the VM's disks are unchanged")
	CheckpointOperationEnded  = phrase("checkpoint-operation-ended", "checkpoint operation {id} has ended")
	NoLongerRunning           = phrase("no-longer-running", "the VM is no longer running")
	CheckpointCancelled       = phrase("checkpoint-cancelled", "the checkpoint was cancelled")
	VMBeingStopped            = phrase("vm-being-stopped", "the VM is being stopped")
	OtherOperationFirst       = phrase("other-operation-first", "another operation on the VM takes priority")
	VMVolumeSilentHere        = phrase("vm-volume-silent-here",
		"the VM's volume does not respond on this node: see `{action}`",
		"csv list")
	NoHighlyAvailableVM = phrase("no-highly-available-vm",
		"there is no highly available VM {vm:q}: see `{action}`, and add it with `{action2}`",
		"vm list", "vm add")
	NoCheckpointsYet = phrase("no-checkpoints-yet",
		"{vm} has no checkpoints: create one with `{action}`",
		"checkpoint create {vm:sh}")
	NoSuchCheckpoint = phrase("no-such-checkpoint",
		"{vm} has no checkpoint {name:q}: see `{action}`",
		"checkpoint list {vm:sh}")
	CheckpointGone        = phrase("checkpoint-gone", "the checkpoint of {vm} no longer exists: see `{action}`", "events")
	RevertedButNotStarted = phrase("reverted-but-not-started",
		"{vm} was reverted to the checkpoint {checkpoint}, but did not start: {detail}")
	PreviousDisksInTrash = phrase("previous-disks-in-trash",
		"{cause}. `{action}` brings its previous disks back",
		"trash restore {entry:sh}")
	CheckpointsToDeleteMissing = phrase("checkpoints-to-delete-missing", "name the checkpoints to delete, or request all")
	CheckpointNameEmpty        = refusalOf("name", "checkpoint-name-empty", "the name of a checkpoint is empty")
	CheckpointIndexPending     = phrase("checkpoint-index-pending",
		"the list of checkpoints of {vm} is not yet written to its directory: see `{action}`, and retry the command",
		"task list {vm:sh}")
	CheckpointDeletedInCopy = phrase("checkpoint-deleted-in-copy", "the checkpoint {checkpoint} was deleted while it was copied")
	RevertCouldNotRun       = phrase("revert-could-not-run",
		"{vm} could not run after a revert to the checkpoint {checkpoint}: {problems}. {remedy}")
	CheckpointFileMissing = phrase("checkpoint-file-missing",
		"the checkpoint {checkpoint} of {vm} needs {path}, which does not exist. Nothing was changed: put the file back, or "+
			"restore the machine from a backup")
	RevertNeedsSpace = phrase("revert-needs-space",
		"{volume} is full: a revert of {vm} needs {need:MiB} MiB for new overlays before it can discard the old ones, and {free} "+
			"KiB are free. Nothing was changed: free that much, or make the LUN larger and run `{action}`",
		"csv grow {volume:sh}")
	ResumeUnchecked = phrase("resume-unchecked",
		"nothing was changed, because it is unknown whether the node of {vm} can resume from the checkpoint: {cause}")
)

// Reasons and other parts of sentences about checkpoints.
var (
	CheckpointListUnwritten = phrase("checkpoint-list-unwritten",
		"its list of checkpoints is not yet written to its directory. Try again in a moment")
	NounCheckpoint          = phrase("noun-checkpoint", "checkpoint")
	UnknownCheckpointsFound = phrase("unknown-checkpoints-found",
		"the VM's directory has checkpoints that the cluster did not know: try again")
	DeleteCheckpointsAdvice = phrase("delete-checkpoints-advice",
		"delete those that you do not need with `{action}`",
		"checkpoint delete {vm:sh} NAME")
	WasInterrupted            = phrase("was-interrupted", "it was interrupted")
	CheckpointNotMade         = phrase("checkpoint-not-made", "the checkpoint {checkpoint} of {vm} was not made")
	NotReverted               = phrase("not-reverted", "{vm} was not reverted to the checkpoint {checkpoint}, and stays off")
	WithMemory                = phrase("with-memory", ", with its memory")
	WithFrozenFileSystems     = phrase("with-frozen-file-systems", ", with frozen file systems")
	ItsNodeLacksVolume        = phrase("its-node-lacks-volume", "its node does not reach {volume}")
	VMIsPaused                = phrase("vm-is-paused", "the VM is paused{reason}")
	CheckpointNotCreated      = phrase("checkpoint-not-created", "the checkpoint of {vm} was not created")
	NotRevertedAndOff         = phrase("not-reverted-and-off", "{vm} was not reverted to the checkpoint, and is off")
	NothingChanged            = phrase("nothing-changed", "Nothing was changed")
	RevertWithoutMemoryAdvice = phrase("revert-without-memory-advice",
		". Solve that, or boot from the checkpoint's disks with `{action}`",
		"checkpoint revert {vm:sh} {checkpoint:sh} --without-memory")
	StopFirstAdvice         = phrase("stop-first-advice", ". Solve that, or stop the VM first")
	CheckpointMemoryMissing = phrase("checkpoint-memory-missing", "its memory, {path}, is missing or damaged")
	CheckpointIdentityTaken = phrase("checkpoint-identity-taken",
		"the checkpoint has {shared}, which {other:vm} has now")
	CheckpointMemoryDamaged = phrase("checkpoint-memory-damaged", "its memory, {path}, is damaged")
	SettingsUnreadable      = phrase("settings-unreadable", "its settings cannot be read: {error}")
	SettingsLackDisk        = phrase("settings-lack-disk", "its settings do not name the disk {path} any more")
)
