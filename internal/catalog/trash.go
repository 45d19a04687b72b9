package catalog

// Events about the trash.
var (
	TrashEvictedVolumeFull = event("trash-evicted.volume-full", warning,
		"{volume} is full, so {entry} is deleted permanently instead of going to the trash")
	TrashExpired = event("trash-expired", info,
		"{entry} has expired in the trash of {volume}, and is deleted permanently ({id})")
	TrashEvicted = event("trash-evicted", warning,
		"{volume} is low on space, so {entry} is deleted permanently from its trash ({id}, {bytes:MiB} MiB)")
	TrashSetOff                = event("trash-set.off", info, "the trash is off: discarded data is deleted at once")
	TrashSet                   = event("trash-set", info, "the trash now keeps its entries for {trash_keep}")
	TrashEmptied               = event("trash-emptied", info, "{entry} is deleted permanently from the trash of {volume} ({id})")
	TrashRestored              = event("trash-restored", info, "{vm}: restored {entry} from the trash of {volume} ({id})")
	TrashEmptiedWithCheckpoint = event("trash-emptied.with-checkpoint", info,
		"{entry} is deleted from the trash of {volume} with the checkpoint {checkpoint}, on which it is based ({id})")
)

// Refusals about the trash.
var (
	TrashUnusable       = phrase("trash-unusable", "the trash of {volume} cannot be used, so nothing was changed: {cause}")
	TrashRetentionRange = refusalOf("keep", "trash-retention-range",
		"the trash cannot keep entries for {keep} ms: choose a time of up to {trash_keep}")
	TrashMaybeNotEmpty = phrase("trash-maybe-not-empty",
		"{count} entries were deleted, but the trash may not be empty: {unreadable}")
	ShortRetentionNeedsRoot = refusalOf("keep", "short-retention-needs-root",
		"a retention shorter than {trash_keep} deletes entries from the trash: run this command as root on a node")
	TrashDescriptionUnreadable = phrase("trash-description-unreadable",
		"the description of the entry {id} cannot be read: take what you need from {content}")
	TrashEntryNotAVM    = refusalOf("as", "trash-entry-not-a-vm", "{id} is {entry}, not a whole VM: leave out --as")
	TrashEntryWithoutVM = phrase("trash-entry-without-vm",
		"{entry} belongs to a VM that no longer exists (UUID {uuid}): restore the VM first, see `{action}`",
		"trash list")
	NoSpaceForTrashedDisk = phrase("no-space-for-trashed-disk",
		"{base} has no space for the {max:MiB} MiB of the disk, which stays in the trash: free some space there")
	DiskStaysInTrash = phrase("disk-stays-in-trash", "the disk stays in the trash: {cause}")
	FileBackNotAdded = phrase("file-back-not-added",
		"the file is back as {to}. If `{action}` does not list it, add it with `{action2}`: {cause}",
		"vm show {vm:sh}", "vm disk add")
	TrashEntryRemovedMeanwhile = phrase("trash-entry-removed-meanwhile",
		"the entry was removed from the trash in the meantime, so its copy {path} is kept: add it with `{action}`",
		"vm disk add")
	TrashEntryNotRenamable = phrase("trash-entry-not-renamable", "{entry} cannot be renamed: {cause}")
	UUIDTaken              = phrase("uuid-taken", "{origin} has a UUID, which {vm} has now: {if_shared}")
	TrashCannotAccept      = phrase("trash-cannot-accept",
		"the trash of {volume} cannot accept the current {vm}: delete that with `{action}` first",
		"vm delete")
	TrashEntryAmbiguous = phrase("trash-entry-ambiguous",
		"the trash has several entries for {given:q}: name one by its ID. They are, the oldest first: {choices}")
	BaseCheckpointGone = phrase("base-checkpoint-gone",
		"{entry} is based on the checkpoint {checkpoint}, which {vm} no longer has")
	TrashedDisksLost = refusalOf("incomplete", "trashed-disks-lost",
		"{vm} cannot start without its disks {disks}, which are no longer in the trash of their volumes: to get its other disks "+
			"back, use --incomplete, and then remove these disks from it")
)

// Reasons and other parts of sentences about the trash.
var (
	Days                     = phrase("days", "{keep} days")
	TrashIsOff               = phrase("trash-is-off", "the trash is off")
	BasedOnDeletedCheckpoint = phrase("based-on-deleted-checkpoint", "it is based on a deleted checkpoint")
	TrashedVM                = phrase("trashed-vm", "the deleted VM {vm}")
	TrashedReplacedVM        = phrase("trashed-replaced-vm", "the VM {vm} as it was before a restore")
	TrashedDisk              = phrase("trashed-disk", "the disk {path} of {vm}")
	TrashedState             = phrase("trashed-state", "the state of {vm} before a revert")
	TrashedUnreadable        = phrase("trashed-unreadable", "an entry without a readable description")
	TaskFromTrash            = phrase("task-from-trash", "from the entry {id} of the trash")
	DiskAtNextStart          = phrase("disk-at-next-start", "the VM gets the disk when it is stopped and started")
	AsOrReplaceAdvice        = refusalOf("as", "as-or-replace-advice",
		"restore under another name with --as NAME, or move it to the trash with --replace")
	AsOrDeleteAdvice = refusalOf("as", "as-or-delete-advice",
		"restore under another name with --as NAME, or move it to the trash first with `{action}`",
		"vm delete {vm:sh}")
	OwnIdentityAdvice       = refusalOf("as", "own-identity-advice", "with --as NAME it gets a UUID and addresses of its own")
	DescriptionStaysInTrash = phrase("description-stays-in-trash", "its description stays in the trash for an hour")
	ReplacedDisksRemain     = phrase("replaced-disks-remain",
		"the disks that the replaced VM had on other volumes are still there")
	CopyHasSameAddresses = phrase("copy-has-same-addresses",
		"it has the host name and the static addresses of its original: disconnect or change its NICs before both run")
	NotHighlyAvailableUntil = phrase("not-highly-available-until",
		"it is not highly available until `{action}` succeeds",
		"vm add {vm:sh}")
	PolicyNotRestored    = phrase("policy-not-restored", "its policy and its rules were not restored")
	PolicyPartlyRestored = phrase("policy-partly-restored", "a part of its policy or of its rules was not restored")
	VolumeUnavailable    = phrase("volume-unavailable", "{volume} is not available on {node}")
	TrashChoice          = phrase("trash-choice", "{id} ({entry}, on {volume})")
	NoSuchTrashEntry     = phrase("no-such-trash-entry",
		"the trash has no entry {given:q}: see `{action}`, and `{action2}` for what has expired",
		"trash list", "events")
)
