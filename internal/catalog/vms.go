package catalog

// Events about VMs and groups.
var (
	JobFailed         = event("job-failed", warning, "{job} has failed on {node}: {cause}")
	GroupAdded        = event("group-added", info, "{vm} is highly available, owned by {node}")
	GroupRemoved      = event("group-removed", info, "{vm} is no longer highly available")
	GroupWanted       = event("group-wanted", info, "{vm} will be {act:word}")
	GroupMoved        = event("group-moved", byState, "{text}")
	GroupState        = event("group-state", byState, "{vm} is {state:word} on {node}{reason}")
	GroupRenamed      = event("group-renamed", info, "{old:vm} is now named {vm}")
	GroupSaving       = event("group-saving", info, "{vm} is being saved")
	GroupSavingToMove = event("group-saving.to-move", info, "{vm} is being saved, and will continue on {node}")
	GroupNotSaved     = event("group-not-saved", warning, "{vm} was not saved: {reason}")
	GroupSaved        = event("group-saved", info, "{vm} is saved, with {bytes} bytes of state on {volume}")
	GroupNotMoved     = event("group-not-moved", warning, "{vm} continues on {node} instead: {cause}")
	GroupMovedSaved   = event("group-moved.saved", info, "{text}")
	GroupStateRefused = event("group-state-refused", severe,
		"the saved state of {vm} cannot be used, and is kept: {reason}. Try again with `{action}`, or discard it with "+
			"`{action2}` to start from the disk",
		"vm start {vm:sh}", "vm discard-state {vm:sh}")
	GroupStateLost = event("group-state-lost", warning,
		"{vm} starts from its disk, as after a loss of power: its saved state was already used, and the process that used it has ended")
	GroupResumed       = event("group-resumed", info, "{vm} continues on {node} from its saved state")
	GroupDiscarded     = event("group-discarded", byState, "the saved state of {vm} is discarded: it starts from its disk")
	GroupWantedControl = event("group-wanted.control", info, "{vm} will be {act}")
	GroupStateControl  = event("group-state.control", info, "{vm} is {state:word} on {node}{reason}")
	MachineFilesLost   = event("machine-files-lost", severe,
		"{vm} runs with files that were deleted, moved or replaced: {lost}. Do not stop it: a deleted disk exists only until "+
			"then. Copy the data out of the guest, or see \"Deleted files\" in recovery.md")
	MachineFilesFound = event("machine-files-found", info, "all files with which {vm} runs exist again")
	GuestFailed       = event("guest-failed", severe, "{vm} on {node} is unhealthy: {detail}")
	GuestWell         = event("guest-well", info, "{vm} on {node} is healthy again")
	GuestReset        = event("guest-reset", warning, "{vm} is reset on {node}: {reason}")
	GuestMoved        = event("guest-moved", warning,
		"{vm} is moving to {to:node}, because it is unhealthy on {owner:node}: {reason}")
	GuestRestartedElsewhere = event("guest-restarted.elsewhere", warning,
		"{vm} is being stopped on {node}, to start on another node: {reason}")
	GuestRestarted = event("guest-restarted", warning, "{vm} is being restarted on {node}: {reason}")
	GroupTags      = event("group-tags", info, "{vm} now has the tags {tags}")
	GroupTagsNone  = event("group-tags.none", info, "{vm} now has no tags")
)

// Refusals about VMs and groups.
var (
	StartFailed    = phrase("start-failed", "start {vm}: {cause}")
	NodeEpochEnded = phrase("node-epoch-ended",
		"epoch {epoch} of the node has ended: noded is {state:word} at epoch {current_epoch}")
	QEMUHasNotResponded = phrase("qemu-has-not-responded", "QEMU has not responded")
	GuestCannotContinue = phrase("guest-cannot-continue", "the guest cannot continue")
	DetachFailed        = phrase("detach-failed", "detach the disks of a restore point from {vm}: {cause}")
	HostFileOutside     = phrase("host-file-outside",
		"{path} {reason} {places}, and a request over the network cannot give a VM other files: upload it with `{action}`, or "+
			"run this command as root on the node that has it",
		"media add FILE")
	NoSuchHostFile        = phrase("no-such-host-file", "there is no file {path}: see `{action}`", "media list")
	UntrustedSettingsPath = phrase("untrusted-settings-path",
		"{path} is not below {storage}, and users other than root can write the settings in {folder}, which name it: {chown_advice}")
	LinkOutsideStorage = phrase("link-outside-storage",
		"{path} is a link to a file outside {storage}: name the file itself in {settings_path}")
	OutsideUntrustedDirectory = phrase("outside-untrusted-directory",
		"{path} is outside the directory {folder}, whose settings can be written by users other than root: {chown_advice}")
	OutsideVMDirectory = phrase("outside-vm-directory", "it is outside the VM's directory")
	InOtherVMDirectory = phrase("in-other-vm-directory", "it is in the directory of another VM or group")
	DiskSharedWithVM   = phrase("disk-shared-with-vm",
		"{vm} uses {disk}, and so does {other:vm}: copy that disk, and name the copy in {settings_path}")
	IdentityDuplicate = phrase("identity-duplicate",
		"{vm} has {identity}, which {other:vm} has too: if it is a copy, `{action}` gives it a UUID and addresses of its own",
		"vm add {vm:sh} --new-identity")
	LoadNotMeasured    = phrase("load-not-measured", "not measured yet")
	ImageNameAmbiguous = phrase("image-name-ambiguous",
		"there are several images named {name:q}: specify one by its path, {paths}")
	ImageNameCase = phrase("image-name-case",
		"there is no image {name:q}, but several names differ from it only in case: write the name exactly as `{action}` shows it",
		"media list")
	NoSuchImage = phrase("no-such-image",
		"there is no image {name:q}: see `{action}`, and upload one with `{action2}`",
		"media list", "media add FILE")
	ImagePathRelative = phrase("image-path-relative",
		"give an absolute path or the name of an uploaded image, not {given:q}")
	NoSuchFileOnNode = phrase("no-such-file-on-node",
		"there is no file {path} on {node}: give an existing file or an uploaded image (`{action}`)",
		"media list")
	ImageBeingCopied = phrase("image-being-copied",
		"the disks of {vm} are still being copied from {path}: wait for that (`{action}`)",
		"task list")
	ImageInUse = phrase("image-in-use",
		"{path} is used by {vms:vm}: eject it first with `{action}`",
		"vm eject {vm:sh}")
	ImageMaybeInUse = phrase("image-maybe-in-use",
		"VMs on {unknown} may use {path}, and their settings cannot be read now: see `{action}`",
		"csv list")
	ImageMaybeInUseOnNode = phrase("image-maybe-in-use-on-node",
		"VMs on {volume} may use {path}, and only {node} can read their settings: run this command there")
	ResumeDiskStillFails = phrase("resume-disk-still-fails",
		"the disk of {vm} still fails: QEMU has paused it again ({status:word})")
	SaveFailed     = phrase("save-failed", "save {vm}: {cause}")
	SaveOutOfSpace = phrase("save-out-of-space",
		"{volume} ran out of space: the VM's memory needs up to {memory:MiB} MiB, and the volume has other users too: {cause}")
	SaveSpaceUnknown = phrase("save-space-unknown", "determine the free space for the VM's state: {cause}")
	SaveNeedsSpace   = phrase("save-needs-space",
		"{volume} has too little space: the state can be as large as the memory, {memory:MiB} MiB, and {free:MiB} MiB are free")
	SavedStateDiscarded = phrase("saved-state-discarded", "its saved state {saved} was discarded in the meantime")
	SavedStateUnfit     = phrase("saved-state-unfit", "its saved state cannot be restored here: {reason}")
	StartCancelled      = phrase("start-cancelled", "its start was cancelled")
	VMStillStarting     = phrase("vm-still-starting", "a VM is still being started: {cause}")
	NotUTF8             = phrase("not-utf8", "it is not UTF-8")
	ControlCharacter    = phrase("control-character",
		"it contains the control character or line break {number}: remove that")
	TagTooLong = refusalOf("tag", "tag-too-long",
		"the tag {tag}... has {count} bytes: shorten it to {max_tag_bytes}")
	TagInvalid        = refusalOf("tag", "tag-invalid", "{tag:q} cannot be a tag: {cause}")
	TagsChanged       = phrase("tags-changed", "the tags of {vm} have changed")
	GroupCommandEmpty = phrase("group-command-empty", "the command to add a group contains no group")
	GroupExists       = refusalOf("name", "group-exists",
		"a VM or group named {vm} already exists: choose another name")
	AlreadyHighlyAvailable = phrase("already-highly-available", "{vm} is already highly available")
	GroupWithResources     = phrase("group-with-resources",
		"{vm} must be created without resources: add them with `{action}`",
		"resource add")
	VolumeBeingRemoved   = phrase("volume-being-removed", "{volume} is being removed")
	StopItFirst          = phrase("stop-it-first", "{vm} is not off: stop it first")
	SavedCannotBeRemoved = refusalOf("discard-state", "saved-cannot-be-removed",
		"{vm} is saved: start it and shut it down first, or discard its saved state with --discard-state")
	GroupIsCluster = phrase("group-is-cluster",
		"{vm} is the cluster itself, not a VM: change its address with `{action}`",
		"cluster set --ip")
	DesireMissing         = phrase("desire-missing", "the command for {vm} says neither start nor stop")
	GroupWithoutResources = phrase("group-without-resources",
		"{vm} has no resources yet: add some with `{action}`",
		"resource add {vm:sh}")
	CannotStart  = phrase("cannot-start", "{vm} cannot start: {replica_holds}")
	OwnerDrained = phrase("owner-drained",
		"{node}, the owner of {vm}, is drained, and no other node can run it: end the drain with `{action}`",
		"node resume {node:sh}")
	FormerOwnerNotFenced    = phrase("former-owner-not-fenced", "{node} owned {vm} and is not yet fenced")
	OwnerIsUp               = phrase("owner-is-up", "{node} owns {vm} and is up")
	DisarmedKeepsOwner      = phrase("disarmed-keeps-owner", "the cluster is disarmed: {vm} stays with {node}")
	GroupReportEmpty        = phrase("group-report-empty", "the report on {vm} is empty")
	SavedStateDiffers       = phrase("saved-state-differs", "{vm} has the saved state {id}, not {saved}")
	GuestCannotHaveShutDown = phrase("guest-cannot-have-shut-down", "{vm} is {state:word}, and its guest cannot have shut down")
	VMHasEnded              = phrase("vm-has-ended", "{vm} has ended")
	DoesNotStart            = phrase("does-not-start", "{vm} does not start: {reason}")
	RenameNeedsVM           = phrase("rename-needs-vm", "{vm} is not a VM, and keeps its name")
	StopVMFirst             = phrase("stop-vm-first", "{vm} is not off: stop it first with `{action}`", "vm stop {vm:sh}")
	RenameOfSavedVM         = phrase("rename-of-saved-vm", "{vm} is saved: start it and shut it down first")
	SaveNeedsVM             = phrase("save-needs-vm", "{vm} is a group of resources: only a VM can be saved")
	AlreadySaved            = phrase("already-saved", "{vm} is already saved: continue it with `{action}`", "vm start")
	SaveNeedsRunningVM      = phrase("save-needs-running-vm",
		"{vm} is not running (it is {state:word}): only a running VM can be saved")
	SaveHasEnded       = phrase("save-has-ended", "save {id} of {vm} has ended")
	SavedStateUsed     = phrase("saved-state-used", "the saved state {id} of {vm} was already used")
	ResumeAttemptEnded = phrase("resume-attempt-ended", "attempt {attempt} to restore {vm} has ended")
	MeantToStayOff     = phrase("meant-to-stay-off", "{vm} is meant to stay off")
	NoSavedState       = phrase("no-saved-state", "{vm} has no saved state")
	MoveNeedsStoppedVM = phrase("move-needs-stopped-vm",
		"{vm} is not off (it is {state:word}): move a running VM with `{action}`",
		"live-migrate {vm:sh}")
	MoveCommandEmpty = phrase("move-command-empty", "the command to move {vm} names no node")
	ControlMissing   = phrase("control-missing", "the command for {vm} says neither restart, reset, pause nor resume")
	ControlNeedsVM   = phrase("control-needs-vm", "{vm} is not a VM: only a VM can be {act}")
	ResumeItFirst    = phrase("resume-it-first", "{vm} is paused: run `{action}` first", "vm resume {vm:sh}")
	PausedByFault    = phrase("paused-by-fault",
		"{vm} cannot be {act}, because a fault has paused it{reason}. It resumes by itself when that is repaired; "+
			"`{action}` cuts its power",
		"vm stop {vm:sh} --hard")
	ControlNeedsRunningVM = phrase("control-needs-running-vm",
		"{vm} is not running (it is {state:word}), so it cannot be {act}: start it with `{action}`",
		"vm start {vm:sh}")
	ControlHasEnded = phrase("control-has-ended", "the {noun} of {vm} has ended")
	IdentityRunning = phrase("identity-running",
		"{vm} has {shared}, with which {other:vm} runs: stop one of them. If it is a copy, `{action}` and `{action2}` give it a "+
			"UUID and addresses of its own",
		"vm remove {vm:sh}", "vm add {vm:sh} --new-identity")
	WatchEmpty = refusalOf("watch", "watch-empty",
		"nothing is watched: name the agent, the disk, qemu or a service")
	WatchedServiceInvalid = refusalOf("watch-service", "watched-service-invalid",
		"the service to watch must be one line of at most {max_service} bytes")
	WatchDelayRange = refusalOf("watch-after", "watch-delay-range",
		"a failure must last from {min_watch_after} to {max_watch_after} before an action is taken, not {after}")
	WatchActionInvalid = refusalOf("watch-action", "watch-action-invalid", "the action must be event, reset or move")
	WatchLimitTooHigh  = refusalOf("watch-limit", "watch-limit-too-high",
		"at most {max_watch_acts} resets or moves can be counted, not {max_acts}")
	WatchPeriodRange = refusalOf("watch-period", "watch-period-range",
		"resets and moves are counted within {minute} to {max_watch_period}, not within {period}")
	NothingWatched     = phrase("nothing-watched", "nothing in {vm} is watched")
	DisarmedLeftAsItIs = phrase("disarmed-left-as-it-is", "the cluster is disarmed: {vm} is left as it is")
	NotWatchedOrBusy   = phrase("not-watched-or-busy", "{vm} is not watched, or another operation on it is in progress")
	WatchLimitReached  = phrase("watch-limit-reached",
		"{vm} was reset or moved {count} times within {period}, which is the limit")
	WatchActionMissing = phrase("watch-action-missing", "the command for {vm} names no valid action")
	NeedsRoot          = phrase("needs-root", "{cause}: run this command as root on a node")
	NotAVM             = phrase("not-a-vm", "{vm} is not a VM: see `{action}`", "group set --help")
	ChangeOfSavedVM    = phrase("change-of-saved-vm",
		"{vm} is saved, and will resume with its current devices: start it first, or discard its saved state with `{action}`",
		"vm discard-state {vm:sh}")
	CloneOfSavedVM = phrase("clone-of-saved-vm", "{vm} is saved: start it, and shut it down")
	ControlInvalid = phrase("control-invalid",
		"the operation is {operation:q}: it must be restart, reset, pause or resume")
	RestartWouldLoseFiles = phrase("restart-would-lose-files",
		"{vm} was not restarted: it runs with deleted files, which a restart would lose. See `{action}`",
		"status")
	RestartCouldNotStart = phrase("restart-could-not-start",
		"{vm} was not restarted, because it could not start again: {cause}")
	RemovedMeanwhile      = phrase("removed-meanwhile", "{vm} was removed in the meantime")
	TaskDidNotComplete    = phrase("task-did-not-complete", "{task} did not complete: {reason}")
	VMStoppedMeanwhile    = phrase("vm-stopped-meanwhile", "{vm} was stopped in the meantime")
	ProcessRemains        = phrase("process-remains", "{vm} still has a process on {node}: try again when it has exited")
	DeletedButDisksRemain = phrase("deleted-but-disks-remain",
		"{vm} was deleted, but not all its disks on other volumes: {cause}")
	GroupNotVM  = phrase("group-not-vm", "{vm} is a group, not a VM: see `{action}`", "group --help")
	ISOUnusable = refusalOf("iso", "iso-unusable",
		"{iso} cannot be used as an ISO image on {node}, the node of {vm}: {cause}")
	CdDriveNeedsVM = phrase("cd-drive-needs-vm", "{vm} is not a VM, and has no CD drive")
	CdOfSavedVM    = phrase("cd-of-saved-vm",
		"{vm} is saved, and will resume with the ISO image that is in its drive: start it first")
	AlreadyNamed         = refusalOf("name", "already-named", "the VM is already named {vm}")
	RenamedDirectoryOnly = phrase("renamed-directory-only",
		"the directory is now {to}, but the cluster still has the name {vm}: repeat the command: {cause}")
	RenameChangesUsedPath = phrase("rename-changes-used-path",
		"{other:vm} uses {path}, whose path would change: give it a file of its own first")
	NotSavedContinues = phrase("not-saved-continues", "{vm} was not saved, and continues to run: {not_saved}")
	SavedStateGone    = phrase("saved-state-gone",
		"{vm} was saved, but its state was already restored or discarded: see `{action}`",
		"events")
	StartVMFirst        = phrase("start-vm-first", "{vm} is not running: start it with `{action}`", "vm start {vm:sh}")
	KeyCombinationCount = phrase("key-combination-count",
		"{number} key combinations were given; between 1 and {max_combinations} are allowed at once")
	StopCancelledByStart = phrase("stop-cancelled-by-start", "the stop of {vm} was cancelled by a request to start it")
	HardAndNeverCut      = phrase("hard-and-never-cut", "the request for {vm} has both hard and never_cut: choose one")
	StopOfGroup          = phrase("stop-of-group", "{vm} is a group, not a VM: stop it with `{action}`", "group stop {vm:sh}")
	VMIsNotRunning       = phrase("vm-is-not-running", "{vm:q} is not running")
	ConnectionToVMFailed = phrase("connection-to-vm-failed", "connect to {vm}: {cause}")
	AddOfRunningVM       = phrase("add-of-running-vm", "{vm} is running: a VM must be off when it is made highly available")
	ReplicaNameUnchecked = phrase("replica-name-unchecked",
		"{vm} is the name of a replica from the cluster {peer}, which cannot be read now: {cause}")
	NameOfReplica = refusalOf("name", "name-of-replica",
		"the name {vm} is taken by the replica of a VM of the cluster {peer}: use another name, or end that replication with `{action}`",
		"replica disable {vm:sh}")
	ReplicaVolumeGone = phrase("replica-volume-gone",
		"the volume {volume}, on which the replicas of {peer} are kept, is no longer in the cluster {cluster}")
	SavedStateUnusable = phrase("saved-state-unusable",
		"{vm} is saved, but its state cannot be restored: {fault}. The state is kept. To start the VM from its disk, run `{action}` first",
		"vm discard-state {vm:sh}")
	DoesNotStartOnNode = phrase("does-not-start-on-node", "{vm} does not start on {node}: {detail}")
	KeyEmpty           = refusalOf("key-file", "key-empty", "the key is empty: name its file with --key-file")
	KeyNotNeeded       = phrase("key-not-needed",
		"no disks of a VM {vm:q} are being copied, so no key is needed: see `{action}`",
		"task list")
	VMJustMoved             = phrase("vm-just-moved", "{vm} has just moved to another node: repeat the command")
	UsedPathWouldBeReplaced = phrase("used-path-would-be-replaced",
		"{other:vm} uses {path}, which would be replaced with {vm}: give it a file of its own first")
	ReplicaPointGone = phrase("replica-point-gone",
		"their restore point {point} from {peer} no longer exists: use another one, from `{action}`",
		"replica points {vm:sh}")
	BackupPointGone = phrase("backup-point-gone",
		"their restore point {point} is no longer in {target}: restore another one, from `{action}`",
		"backup list")
	ImportedFilesGone = phrase("imported-files-gone",
		"the imported files are gone or changed: put them back, or import the VM again: {cause}")
	CannotChangeNow = phrase("cannot-change-now", "{vm} cannot be changed now: {reason}")
	MACAddressTaken = refusalOf("mac", "mac-address-taken",
		"{other:vm} already has {mac}: choose another address, or leave it out for a new one (`{action}`)",
		"vm show {other:vm:sh}")
	MACAddressRunning = refusalOf("mac", "mac-address-running",
		"{other:vm} still runs with {shared}: stop and start it first, or choose another address")
	FileWithVolume = refusalOf("volume", "file-with-volume",
		"the file {path} is used where it is: leave out the volume")
	ChangeUnsupported = phrase("change-unsupported", "the request contains no change that this node's version supports")
	VMOnTwoVolumes    = refusalOf("volume", "vm-on-two-volumes",
		"there is a VM {vm:q} on {volume} and on {other}: name the volume with --volume")
	UsedPathWouldBeDeleted = phrase("used-path-would-be-deleted",
		"{other:vm} uses {path}, which would be deleted with {vm}: give it a file of its own first")
	ImageExists              = refusalOf("name", "image-exists", "{cause}: use --replace, or choose another --name")
	UploadWithoutDescription = phrase("upload-without-description", "the first request must describe the image")
	ChangeAtNextStart        = phrase("change-at-next-start", "the change takes effect only at the next start of {vm}: {cause}")
	NodeUnchecked            = phrase("node-unchecked", "cannot check whether {node} can run {vm}: {cause}")
	NoNodeRestoresState      = phrase("no-node-restores-state",
		"{vm} is saved, and no node can restore its state now: {reason}. The state is kept: solve the problem, and start the VM "+
			"again. If that is impossible, discard the state with `{action}`: the contents of the VM's memory are then lost",
		"vm discard-state {vm:sh}")
	NodeAndBest = refusalOf("on", "node-and-best",
		"the request names both the node {node} and the best node: choose one")
	EarlyStartWouldFail = refusalOf("start", "early-start-would-fail",
		"nothing was changed, because the VM could not start: leave --start out at first. {cause}")
	NoSharedVolume  = phrase("no-shared-volume", "there is no shared volume: add one with `{action}`", "csv add")
	VolumeAmbiguous = refusalOf("volume", "volume-ambiguous",
		"there are several volumes: {names:volume}. Name one with --volume")
	VMSearchFailed = phrase("vm-search-failed", "look for {vm} on {volume}: {cause}")
	NoVMOnVolumes  = phrase("no-vm-on-volumes",
		"there is no VM {vm:q} on the volumes: {volumes:volume}. Create it with `{action}`",
		"vm create")
	VMNotAdded = phrase("vm-not-added",
		"{vm:q} is not a highly available VM: see `{action}`, and `{action2}`",
		"vm list", "vm add")
	WatchInvalid = refusalOf("watch", "watch-invalid",
		"--watch cannot be {value:q}: choose agent, disk, qemu or none, and name a service with --watch-service")
	NoSuchWatchAction = refusalOf("watch-action", "no-such-watch-action",
		"the action for a VM cannot be {watch_action:q}: choose event, reset or move")
	IdentityTaken = phrase("identity-taken", "{origin} has {shared}, which {other:vm} has now: {if_shared}")
	VolumeTooFull = phrase("volume-too-full",
		"{origin} has {bytes:MiB} MiB of data, and {volume} has {free:MiB} MiB free beside its trash and its margin, so nothing was "+
			"changed: {if_full}")
	IncompleteCopyWithoutSource = phrase("incomplete-copy-without-source",
		"{vm} cannot run, so nothing was changed: its disks were not completely copied when it left the cluster, and {cause}")
	DisksLostTheirSource = phrase("disks-lost-their-source",
		"the disks of {vm} cannot be copied, so nothing was changed: {cause}")
	CopyBeginsAtNextStart = phrase("copy-begins-at-next-start",
		"the copy of the disks of {vm} begins only with its next start: {cause}")
	MovedDuringRestore = phrase("moved-during-restore",
		"{vm} was moved to {volume} during the restore, and is unchanged: repeat the command")
	OrAddExisting = phrase("or-add-existing",
		"{cause}, or make the existing VM highly available with `{action}`",
		"vm add {entry:sh}")
	ReplaceInPlace = refusalOf("to", "replace-in-place",
		"{entry} is on {volume}, and is replaced there: leave --to out")
	VMNameTaken      = refusalOf("name", "vm-name-taken", "there is already a VM {name}: {if_taken}")
	RestoreOverGroup = refusalOf("as", "restore-over-group",
		"{vm} is a group, not a VM: restore under another name with --as")
	RestoreOverRunningVM = refusalOf("as", "restore-over-running-vm",
		"{vm} is not off: stop it first with `{action}`, or restore under another name with --as",
		"vm stop {vm:sh}")
	RestoreOverSavedVM = phrase("restore-over-saved-vm",
		"{vm} is saved, and its memory does not fit other disks: discard it with `{action}`",
		"vm discard-state {vm:sh}")
	RestoreOverCheckpoints = refusalOf("as", "restore-over-checkpoints",
		"{vm} has checkpoints, which do not fit other disks: delete them first (see `{action}`), or restore under another name with --as",
		"checkpoint list {vm:sh}")
	ReplaceOnOtherVolume = refusalOf("to", "replace-on-other-volume",
		"{vm} is on {volume}, and is replaced there: leave --to out, and move it afterwards with `{action}`",
		"vm move-storage")
)

// Reasons and other parts of sentences about VMs and groups.
var (
	VMGone                = phrase("vm-gone", "the VM is gone")
	ProcessEnded          = phrase("process-ended", "its process ended")
	StartsOnKVM           = phrase("starts-on-kvm", "it starts on a node with KVM")
	KilledWaitsForDisk    = phrase("killed-waits-for-disk", "its process was killed, and the kernel still waits for its disk")
	QEMUDoesNotAnswer     = phrase("qemu-does-not-answer", "QEMU does not answer")
	VolumeIsFull          = phrase("volume-is-full", "{volume} is full")
	DiskHasFailed         = phrase("disk-has-failed", "its disk failed")
	WaitsForLUN           = phrase("waits-for-lun", "it waits for {volume}: no node reaches the LUN{reason}")
	WritesMayBeInProgress = phrase("writes-may-be-in-progress",
		"writes to {volumes:volume} may still be in progress, and the LUN does not respond")
	WithCause         = phrase("with-cause", "{text}: {cause}")
	StoppedToLeave    = phrase("stopped-to-leave", "it is leaving the cluster, and stopped everything")
	StoppedAfterLease = phrase("stopped-after-lease", "its lease had expired, and it stopped everything")
	OrMediaDirectory  = phrase("or-media-directory", " or {media}")
	IsNotBelow        = phrase("is-not-below", "is not below")
	LinksOutside      = phrase("links-outside", "is a link to a file that is not below")
	ChownAdvice       = phrase("chown-advice",
		"to allow it, run `chown root: {folder} {settings_path} && chmod go-w {folder} {settings_path}`")
	ResumeDiskFailedAgain = phrase("resume-disk-failed-again",
		"{vm} stays paused for now, because its disk has just failed again")
	StoppedForShutdown     = phrase("stopped-for-shutdown", "it is shutting down, and stopped everything")
	WasCancelled           = phrase("was-cancelled", "it was cancelled")
	PoweredOff             = phrase("powered-off", "it was powered off")
	PoweredOffAfterTimeout = phrase("powered-off-after-timeout",
		"it was powered off, because its guest had not shut down after {timeout}")
	PoweredOffGuestStuck = phrase("powered-off-guest-stuck", "it was powered off, because its guest could not continue")
	PoweredOffQEMUSilent = phrase("powered-off-qemu-silent", "it was powered off, because QEMU did not respond")
	NoSuchGroup          = phrase("no-such-group",
		"there is no highly available VM or group {vm:q}: see `{action}`, or add it with `{action2}`",
		"vm list", "vm add")
	NamedGroup             = phrase("named-group", "group {vm}")
	Retrying               = phrase("retrying", "retrying: {reason}")
	WaitingForTurn         = phrase("waiting-for-turn", "waiting for its turn")
	VMsAndMore             = phrase("vms-and-more", "{vms:vm} and {more} more")
	VMName                 = phrase("vm-name", "{vms:vm}")
	ColonReason            = phrase("colon-reason", ": {reason}")
	FailedOverTwice        = phrase("failed-over-twice", "it was failed over in both clusters")
	PeerStoppedReplicating = phrase("peer-stopped-replicating", "{peer} no longer replicates it")
	NounGroup              = phrase("noun-group", "group")
	NoSuchVolume           = phrase("no-such-volume", "there is no volume {volume:q}: see `{action}`", "csv list")
	VMWasRemoved           = phrase("vm-was-removed", "the VM was removed")
	ItWillBe               = phrase("it-will-be", "it will be {act:word}")
	AskedToKeepRunning     = phrase("asked-to-keep-running", "it was asked to keep running")
	AskedToRun             = phrase("asked-to-run", "the VM was asked to run")
	LostWithNode           = phrase("lost-with-node", "it was lost with its node")
	VMGivenToAnotherNode   = phrase("vm-given-to-another-node", "the VM was given to another node")
	ItsNodeWasLost         = phrase("its-node-was-lost", "its node was lost")
	ProcessEndedRestarts   = phrase("process-ended-restarts", "its process ended, and it starts again")
	StartedOnOldVolume     = phrase("started-on-old-volume", "the VM was started on its old volume")
	VMUnknown              = phrase("vm-unknown", "there is no machine {vm:q}")
	NounVMOrGroup          = phrase("noun-vm-or-group", "VM or group")
	SavedToContinue        = phrase("saved-to-continue", "it was saved to continue there")
	RestartsFromDisk       = phrase("restarts-from-disk", "{vm} restarts from its disk on {node}: {reason}")
	MovedBetweenNodes      = phrase("moved-between-nodes", "{vm} moved from {from:node} to {to:node}: {reason}")
	CouldNotContinue       = phrase("could-not-continue", "it could not continue on {node}: {reason}")
	AdministratorRequested = phrase("administrator-requested", "an administrator requested it")
	ParticiplePaused       = phrase("participle-paused", "paused")
	BeingDone              = phrase("being-done", "being {act}")
	AskedToResume          = phrase("asked-to-resume", "the VM was asked to resume")
	OnRequest              = phrase("on-request", "on request")
	ByCuttingPower         = phrase("by-cutting-power", "by cutting its power")
	VMProcessHasEnded      = phrase("vm-process-has-ended", "the VM's process has ended")
	VMWasStopped           = phrase("vm-was-stopped", "the VM was stopped")
	VMWasSaved             = phrase("vm-was-saved", "the VM was saved")
	GuestShutDownRestarts  = phrase("guest-shut-down-restarts", "its guest has shut down, and it starts again")
	GuestShutDownStaysOff  = phrase("guest-shut-down-stays-off", "its guest has shut down, and it stays off")
	TheUUID                = phrase("the-uuid", "the UUID {uuid}")
	TheMACAddress          = phrase("the-mac-address", "the MAC address {mac}")
	GuestAsleep            = phrase("guest-asleep", "its guest has gone to sleep, and is being woken")
	QEMUInternalError      = phrase("qemu-internal-error", "QEMU has stopped it after an internal error")
	GuestCrashed           = phrase("guest-crashed", "its guest has crashed")
	GuestWatchdogExpired   = phrase("guest-watchdog-expired", "the watchdog of its guest has expired")
	GuestOffQEMURemains    = phrase("guest-off-qemu-remains", "its guest has shut down, but QEMU has not exited")
	StoppedByDebugger      = phrase("stopped-by-debugger", "a debugger has stopped it")
	ForeignSnapshotSaving  = phrase("foreign-snapshot-saving", "another program is saving a snapshot of it")
	ForeignSnapshotLoading = phrase("foreign-snapshot-loading", "another program is loading a snapshot of it")
	ForeignReplication     = phrase("foreign-replication", "another program is replicating it")
	QEMUStateUnknown       = phrase("qemu-state-unknown", "QEMU reports the unknown state {paused}")
	ResumeAbandoned        = phrase("resume-abandoned", "an attempt to restore it was given up")
	ClusterdRestarted      = phrase("clusterd-restarted", "clusterd was restarted")
	ClusterdStoppedInSave  = phrase("clusterd-stopped-in-save", "clusterd on its node was stopped or killed during the save")
	CauseForTime           = phrase("cause-for-time", "{what} for {after}")
	QEMUSilent             = phrase("qemu-silent", "QEMU has not answered")
	DiskSilent             = phrase("disk-silent", "its disk has not answered")
	GuestAgentSilent       = phrase("guest-agent-silent", "its guest agent has not answered")
	ServiceNotWatchable    = phrase("service-not-watchable", "{service} cannot be watched: {reason}")
	ServiceUnhealthy       = phrase("service-unhealthy", "{service} has been unhealthy")
	ButDisarmed            = phrase("but-disarmed", "; the cluster is disarmed")
	ButWatchLimit          = phrase("but-watch-limit",
		"; it was reset or moved {count} times within {period}, which is the limit")
	ButResetUseless   = phrase("but-reset-useless", "; a reset cannot repair its disk")
	ButFailoverLimit  = phrase("but-failover-limit", "; it has reached the limit of its failovers")
	ButNoOtherNode    = phrase("but-no-other-node", "; no other node can run it")
	NounSavedState    = phrase("noun-saved-state", "saved state")
	NeedsMissingFile  = phrase("needs-missing-file", "it needs {path}, which does not exist on {node}")
	TaskAsVM          = phrase("task-as-vm", "as {vm}")
	AnotherNameAdvice = refusalOf("name", "another-name-advice", "choose another name")
	TaskForCdDrive    = phrase("task-for-cd-drive", "for its CD drive")
	TaskForNewName    = phrase("task-for-new-name", "for its new name")
	ProcessStillBusy  = phrase("process-still-busy",
		"its node is still working on its process, which may be unresponsive. Check `{action}`, and retry the command",
		"vm show {vm:sh}")
	TaskToMakeHighlyAvailable = phrase("task-to-make-highly-available", "to make it highly available")
	CauseAndAdvice            = phrase("cause-and-advice", "{first}: {second}; {third}")
	BridgesUnreported         = phrase("bridges-unreported", "the node has not reported its bridges")
	VMsOfVolumesUnknown       = phrase("vms-of-volumes-unknown",
		"the VMs on {volumes:volume} must be checked for this, but cannot be read now: see `{action}`, and try again",
		"csv list")
	FilesOfVMUnknown = phrase("files-of-vm-unknown",
		"{vm} may use the same files, but its settings or disks cannot be read: `{action}` says why. Repair that VM or delete it",
		"vm show {vm:sh}")
	SizeOfVMUnknown = phrase("size-of-vm-unknown",
		"the size of {vm} must be measured for the quotas, but its directory cannot be read now: see `{action}`, and try again",
		"csv list")
	CopyReachedMargin = phrase("copy-reached-margin",
		"{volume} has too little space, so the copy was stopped before it could evict the trash or pause VMs, and nothing was changed: "+
			"free some space, as with `{action}`, or choose another volume",
		"trash empty")
	StopWouldLoseFiles = phrase("stop-would-lose-files",
		"{vm} runs with deleted files, which would be lost with its process. See `{action}`, copy them, and then run `{action2}`",
		"status", "vm stop {vm:sh} --hard")
	GuestIgnoredStop = phrase("guest-ignored-stop",
		"{vm} has not shut down after {timeout}, and still runs. It is asked again until it does: see its screen, cut its power with "+
			"`{action}`, or cancel the stop with `{action2}`",
		"vm stop {vm:sh} --hard", "vm start {vm:sh}")
	GuestIgnoredRestart = phrase("guest-ignored-restart",
		"its guest has not shut down after {timeout}, and still runs. See its screen, or restart it by force with `{action}`",
		"vm reset {vm:sh}")
)
