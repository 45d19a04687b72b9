package catalog

// Events about the trash.
var (
	TrashEvictedVolumeFull = event("trash-evicted.volume-full", warning,
		"{volume} is full, so {entry} is deleted permanently instead of going to the trash")
	TrashExpired = event("trash-expired", info,
		"{entry} has expired in the trash of {volume}, and is deleted permanently ({id})")
	TrashEvicted = event("trash-evicted", warning,
		"{volume} is low on space, so {entry} is deleted permanently from its trash ({id}, {bytes:MiB} MiB)")
	TrashSetOff = event("trash-set.off", info, "the trash is off: discarded data is deleted at once")
	TrashSet    = event("trash-set", info, "the trash now keeps its entries for {trash_keep}")
)

// Refusals about the trash.
var (
	TrashUnusable       = phrase("trash-unusable", "the trash of {volume} cannot be used, so nothing was changed: {cause}")
	TrashRetentionRange = refusalOf("keep", "trash-retention-range",
		"the trash cannot keep entries for {keep} ms: choose a time of up to {trash_keep}")
)

// Reasons and other parts of sentences about the trash.
var (
	Days                     = phrase("days", "{keep} days")
	TrashNeedsUpgrade        = phrase("trash-needs-upgrade", "the cluster has no trash before `{action}`", "cluster upgrade")
	TrashIsOff               = phrase("trash-is-off", "the trash is off")
	BasedOnDeletedCheckpoint = phrase("based-on-deleted-checkpoint", "it is based on a deleted checkpoint")
	TrashedVM                = phrase("trashed-vm", "the deleted VM {vm}")
	TrashedReplacedVM        = phrase("trashed-replaced-vm", "the VM {vm} as it was before a restore")
	TrashedDisk              = phrase("trashed-disk", "the disk {path} of {vm}")
	TrashedState             = phrase("trashed-state", "the state of {vm} before a revert")
	TrashedUnreadable        = phrase("trashed-unreadable", "an entry without a readable description")
)
