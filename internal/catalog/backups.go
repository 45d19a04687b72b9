package catalog

// Events about backups.
var (
	BackupAsked            = event("backup-asked", info, "a backup to {target} was requested: {names}")
	BackupMissedClusterOff = event("backup-missed.cluster-off", severe,
		"the schedule {schedule} missed its backup of {time}, because the cluster was not running at that time: {names}")
	BackupMissed = event("backup-missed", severe,
		"backups of the schedule {schedule} did not begin in time: {names} ({reason})")
	BackupCancelled = event("backup-cancelled", info, "backups were cancelled: {names}")
	BackupDone      = event("backup-done", byState,
		"{vm} was backed up to {target} as {id}, with {kind} in {size}{reason}")
	BackupFailed = event("backup-failed", severe,
		"the backup of {vm} to {target} has failed, after {attempts} attempts: {reason}")
	BackupInterruptedRetried = event("backup-interrupted.retried", info,
		"the backup of {vm} to {target} is retried in {time}: {reason}")
	BackupInterrupted = event("backup-interrupted", info,
		"the backup of {vm} to {target} is interrupted, and will be repeated: {reason}")
	BackupVerified = event("backup-verified", info, "the restore point {point} of {vm} in {target} is intact")
	BackupDamaged  = event("backup-damaged", severe,
		"the restore point {point} of {vm} in {target} cannot be restored: {damage}")
	BackupTargetSet     = event("backup-target-set", info, "the settings of the backup target {target} were changed")
	BackupTargetAdded   = event("backup-target-added", info, "{target} is a backup target, in {directory}")
	BackupTargetRemoved = event("backup-target-removed", info,
		"{target} is no longer a backup target; its restore points are kept")
	BackupScheduleSet = event("backup-schedule-set", info,
		"the schedule {schedule} backs up to {target} every {every}, and keeps {keep}")
	BackupScheduleRemoved = event("backup-schedule-removed", info,
		"the schedule {schedule} was removed; its restore points are kept")
	BackupNotVerified = event("backup-not-verified", severe,
		"the restore point {point} of {vm} in {target} has failed its verification: {fault}")
	BackupVerifiedBoots            = event("backup-verified.boots", info, "the restore point {point} of {vm} in {target} boots")
	BackupReportSetOff             = event("backup-report-set.off", info, "there is no daily report about backups")
	BackupReportSet                = event("backup-report-set", info, "the daily report about backups is sent at {time_of_day} {zone}")
	BackupReport                   = event("backup-report", byState, "{summary}")
	BackupUnscheduledAfterFailover = event("backup-unscheduled.after-failover", warning,
		"{unscheduled}: add one there with `{action}`",
		"backup schedule")
	BackupArchived    = event("backup-archived", info, "{url} has the restore points of {vm} up to {point}")
	BackupNotArchived = event("backup-not-archived", severe, "restore points of {vm} were not copied to {url}: {cause}")
	BackupNotPruned   = event("backup-not-pruned", warning,
		"old restore points of {vm} were not removed from {target}: {cause}")
	BackupDamagedKept = event("backup-damaged.kept", severe,
		"the restore point {id} of {vm} in {target} cannot be restored, and stays until you run `{action}`: {damage}",
		"backup remove {machine:sh}")
	BackupNotThawed                   = event("backup-not-thawed", severe, "the backup of {vm} could not thaw its guest: {cause}")
	BackupScheduleSetExceptionDropped = event("backup-schedule-set.exception-dropped", info,
		"the schedule {schedule} no longer leaves out {vm}: that was another VM")
	BackupUnscheduledExcluded = event("backup-unscheduled.excluded", warning,
		"{vm} gets no backups, because the schedule {schedule} leaves out that name. If another machine was meant, change "+
			"--except with `{action}`",
		"backup schedule --name {schedule:sh}")
)

// Refusals about backups.
var (
	BackupNeedsVM   = phrase("backup-needs-vm", "{vm} is not a VM: only VMs are backed up")
	NotBackedUpHere = phrase("not-backed-up-here", "{vm} is not backed up here: {stale_copy}")
	ClusterHasNoVMs = phrase("cluster-has-no-vms",
		"the cluster has no VMs: make one highly available with `{action}`",
		"vm add")
	ScheduleAdvanced      = phrase("schedule-advanced", "the schedule {schedule} has already advanced")
	NoSuchBackup          = phrase("no-such-backup", "no such backup is queued or running: see `{action}`", "backup jobs")
	BackupHasEnded        = phrase("backup-has-ended", "backup {job} of {vm} has ended")
	BackupAttemptAdvanced = phrase("backup-attempt-advanced", "backup {id} of {vm} has already advanced to another attempt")
	BackupWaits           = phrase("backup-waits", "the backup of {vm} waits: {backup_waits}")
	OutageNotRecorded     = phrase("outage-not-recorded",
		"{vm} is replicated, and the new leader has not yet recorded whether the cluster was down")
	BackupWaitsForOthers = phrase("backup-waits-for-others", "the backup of {vm} is waiting for other backups from {node}")
	BackupAttemptEnded   = phrase("backup-attempt-ended", "attempt {attempt} at a backup of {vm} has ended")
	BackupTargetInvalid  = phrase("backup-target-invalid", "the command contains no valid backup target")
	TooManyBackupsAtOnce = refusalOf("at-once", "too-many-backups-at-once",
		"a node can back up at most {max_backups_at_once} VMs at once, not {at_once}")
	BandwidthTooHigh = refusalOf("bandwidth", "bandwidth-too-high",
		"the bandwidth can be at most {max_rate} bytes a second")
	DirectoryIsBackupTarget = phrase("directory-is-backup-target", "{directory} is already the backup target {name}")
	TooManyBackupTargets    = phrase("too-many-backup-targets",
		"there are {count} backup targets, which is the limit: remove one with `{action}`",
		"backup target remove")
	BackupTargetScheduled = phrase("backup-target-scheduled",
		"the schedule {name} backs up to {target}: remove it first with `{action}`",
		"backup schedule remove {name:sh}")
	BackupTargetInUse = phrase("backup-target-in-use", "{target} cannot be removed: {cause}")
	ScheduleInvalid   = phrase("schedule-invalid", "the command contains no valid schedule")
	TooManySchedules  = phrase("too-many-schedules",
		"there are {count} backup schedules, which is the limit: remove one with `{action}`",
		"backup schedule remove")
	MinuteNotInDay         = phrase("minute-not-in-day", "the minute {minute} is not within a day")
	ReportNotDue           = phrase("report-not-due", "the daily report about backups is not due")
	BackedUpByOtherCluster = phrase("backed-up-by-other-cluster",
		"{cause}: another cluster has backed up a copy of {vm} as {id}")
	VMVolumeSilent      = phrase("vm-volume-silent", "the VM's volume does not respond: {cause}")
	ItsProcessHasEnded  = phrase("its-process-has-ended", "its process has ended")
	BackupCleanupFailed = phrase("backup-cleanup-failed", "clean up after the backup of {vm}: {cause}")
)

// Reasons and other parts of sentences about backups.
var (
	NoSuchBackupTarget = refusalOf("target", "no-such-backup-target",
		"there is no backup target {target:q}: see `{action}`",
		"backup target list")
	NamesAndMore   = phrase("names-and-more", "{names:vm} and {count} more")
	NoSuchSchedule = phrase("no-such-schedule",
		"there is no backup schedule {schedule:q}: see `{action}`",
		"backup schedule list")
	WaitedForBackups        = phrase("waited-for-backups", "it waited for other backups, or for its node")
	DidNotBeginInTime       = phrase("did-not-begin-in-time", "it did not begin in time: {reason}")
	VMWithCause             = phrase("vm-with-cause", "{vm}: {cause}")
	CancelledByAUser        = phrase("cancelled-by-a-user", "it was cancelled by a user")
	GivenToAnotherNode      = phrase("given-to-another-node", "it was given to another node")
	StartedOrStopped        = phrase("started-or-stopped", "it was started or stopped")
	BackupOfChanges         = phrase("backup-of-changes", "changes")
	BackupOfAllData         = phrase("backup-of-all-data", "all data")
	NounBackupTarget        = phrase("noun-backup-target", "backup target")
	TargetWasRemoved        = phrase("target-was-removed", "its target was removed")
	NounBackupSchedule      = phrase("noun-backup-schedule", "backup schedule")
	ScheduleWasChanged      = phrase("schedule-was-changed", "its schedule was changed")
	ScheduleWasRemoved      = phrase("schedule-was-removed", "its schedule was removed")
	WasRenamed              = phrase("was-renamed", "it was renamed")
	TaskComesFirst          = phrase("task-comes-first", "{task} comes first")
	ItsNodeIsDown           = phrase("its-node-is-down", "its node is down")
	MovingToAnotherNode     = phrase("moving-to-another-node", "it is being moved to another node")
	ControlInProgress       = phrase("control-in-progress", "it is {control_state}")
	BeingSaved              = phrase("being-saved", "it is being saved")
	DisksBeingCopied        = phrase("disks-being-copied", "its disks are still being copied")
	MovingToAnotherVolume   = phrase("moving-to-another-volume", "it is being moved to another volume")
	CheckpointsBeingChanged = phrase("checkpoints-being-changed", "its checkpoints are being changed")
	ItsVolumeInMaintenance  = phrase("its-volume-in-maintenance", "its volume is in maintenance")
	BeingStopped            = phrase("being-stopped", "it is being stopped")
	IsPaused                = phrase("is-paused", "it is paused")
	BeingStarted            = phrase("being-started", "it is being started")
	AttemptHasEnded         = phrase("attempt-has-ended", "the attempt has ended")
	BackupSummary           = phrase("backup-summary",
		"backups of the last day: {made} made, {verified} verified, {failed} failed; VMs without a recent restore point: {unprotected}")
	StaleCopy = phrase("stale-copy",
		"it belongs to the cluster {peer} now, and the copy here is stale: back it up there")
	UnscheduledAtSite = phrase("unscheduled-at-site",
		"{vm} was failed over to the cluster {cluster}, where no schedule backs it up")
	ClusterdStoppedInBackup = phrase("clusterd-stopped-in-backup", "clusterd on its node was stopped or killed during the backup")
)
