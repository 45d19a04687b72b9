package catalog

// Events about moves between volumes.
var (
	DiskMoveStarted = event("storage-move-started.disk", info, "the disk {file} of {vm} will move from {from:volume} to {to:volume}")
	DiskMoved       = event("storage-moved.disk", info, "the disk {file} of {vm} is now on {to:volume}, moved from {from:volume}")
	DiskMoveFailed  = event("storage-move-failed.disk", warning,
		"the disk {file} of {vm} stays on {from:volume}, because the move to {to:volume} failed: {reason}")
	PeerMoved     = event("peer-set.volume", info, "the replicas from {peer} are now on {to:volume}, instead of {from:volume}")
	VolumeDrained = event("volume-drained", info, "everything on {volume} was moved to {to:volume}")
)

// Refusals of moves between volumes.
var (
	TargetVolumeMissing = refusalOf("to", "target-volume-missing", "no target volume is named: see `{action}`", "csv list")
	DrainToItself       = refusalOf("to", "drain-to-itself", "{volume} cannot be drained to itself: name another volume")
	DrainLacksSpace     = refusalOf("to", "drain-lacks-space",
		"{volume} has {free:size} free, but needs {need:size}: free some space there, grow it, or choose another volume")
	DiskAlreadyOnVolume     = refusalOf("to", "disk-already-on-volume", "the disk {file} of {vm} is already on {volume}")
	ReplicasAlreadyOnVolume = refusalOf("volume", "replicas-already-on-volume", "the replicas from {peer} are already on {volume}")
	ReplicasUnreadable      = phrase("replicas-unreadable",
		"{reason}. If that volume is lost for good, `{action}` lets {peer} send its VMs to {volume} again",
		"replica peer set {peer:sh} --volume {volume:sh} --without-restore-points")
	DrainIncomplete         = phrase("drain-incomplete", "not everything has left {volume}. These stay ({count}): {reasons}")
	DiskMoveWithCheckpoints = phrase("disk-move-with-checkpoints",
		"{vm} has checkpoints: delete them, or move the disk while the VM is off")
)

// Reasons and other parts of sentences about moves between volumes.
var (
	DiskNotManaged = phrase("disk-not-managed",
		"Quorate did not create {path}: copy it while the VM is off, and change its path in {file}")
	MovedDiskHasBase = phrase("moved-disk-has-base",
		"{path} is based on {file}: make it independent with `qemu-img rebase -b \"\"` while the VM is off")
	MovedDiskAbsent   = phrase("moved-disk-absent", "{vm} does not have the disk {path} now")
	NameTakenOnTarget = phrase("name-taken-on-target", "{path} exists, and is not a copy: rename or remove it")
	ChangedDuringCopy = phrase("changed-during-copy", "{path} was changed during its copy: run the command again")
	ImageIsPartOfDisk = phrase("image-is-part-of-disk",
		"a disk of {vm} is this image, or is based on it: give the VM an independent disk while it is off")
	NotMovedByDrain    = phrase("not-moved-by-drain", "it is not a VM, an image or a replica that Quorate knows: move or remove {path}")
	ArrivedDuringDrain = phrase("arrived-during-drain", "it arrived during the drain: run the command again")
	ReplicasBeingMoved = phrase("replicas-being-moved", "the replicas from {peer} are being moved to another volume")
	NounVolumeDrain    = phrase("noun-volume-drain", "drain")
	TaskVolumeTo       = phrase("task-volume-to", "{volume} to {to:volume}")
	TaskReplicasTo     = phrase("task-replicas-to", "the replicas from {peer} to {volume}")
)
