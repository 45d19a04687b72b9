package catalog

// Events about imports, and disks that are still being copied.
var (
	DiskCopyFailed     = event("disk-copy-failed", warning, "the copy of the disks of {vm} waits: {fault}")
	DiskCopyDoneImport = event("disk-copy-done.import", info,
		"the disks of {vm} are copied: it no longer needs the imported files")
	DiskCopyDoneRestore = event("disk-copy-done.restore", info,
		"the disks of {vm} are copied: it no longer needs its restore point")
)

// Refusals about imports, and disks that are still being copied.
var (
	FillSourceRemoved = phrase("fill-source-removed",
		"the cluster no longer has the backup target or peer {target}{peer}: add it again")
	SourceStillNeeded = phrase("source-still-needed",
		"the disks of {vm} are still being copied from there: wait for that (`{action}`), or delete the VM",
		"task list {vm:sh}")
	CopyHasEnded   = phrase("copy-has-ended", "the disks of {vm} are no longer being copied")
	DisksNotCopied = phrase("disks-not-copied", "the disks of {vm} are not copied")
)

// Reasons and other parts of sentences about imports, and disks that are still being copied.
var (
	FromImportedFiles = phrase("from-imported-files", "from the imported files")
	FromRestorePoint  = phrase("from-restore-point", "from the restore point {point}")
	DisksNotCopiedYet = phrase("disks-not-copied-yet", "its disks are not copied yet: {fault}")
)
