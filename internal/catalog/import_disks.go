package catalog

// Refusals about the directories, checkpoints and sectors of imported VMs.
var (
	FolderHasSeveralVMs = phrase("folder-has-several-vms",
		"{name} has several VMs, such as {file:q} and {other_name:q}: name the file of one")
	FolderTooLarge = phrase("folder-too-large",
		"{name} has more than {max} directories: name the directory of one VM, or its description")
	FolderWithoutVM = phrase("folder-without-vm",
		"{name} is a directory without the description of a VM: name the disks in it")
	SettingsOfCheckpoint = phrase("settings-of-checkpoint",
		"{name} describes a checkpoint and not a VM: import the VM's directory, which has the latest state")
	DiskOfAnotherVM = phrase("disk-of-another-vm",
		"{name} may belong to the VM of {other_name}: name the right disk too")
	ImportedDiskAmbiguous = phrase("imported-disk-ambiguous",
		"it may be {name} or {other_name}: name the right disk too")
	DiskNotInSource = phrase("disk-not-in-source",
		"the disk {file} of {name} is not in the source: add a source that has both, or copy the disk next to the description")
	DiskAttachedTwice = phrase("disk-attached-twice",
		"the disk {file} is attached twice in {name}: remove one of the two there, or import the disks alone")
	TooSmallForDisk = phrase("too-small-for-disk",
		"it is too small for a disk, and {cause}: leave it out")
	VHDSetUnsupported = phrase("vhd-set-unsupported",
		"{name} is a VHD Set, which several VMs share: convert it to a VHDX in Hyper-V, with `Convert-VHD`")
	OnlySideFiles = phrase("only-side-files",
		"{name} is not a disk, but has {kind}: name the VM's directory, its description or its disks")
	SideFileFirmware = phrase("side-file-firmware",
		"the state of a VM's firmware")
	SideFileTracking = phrase("side-file-tracking",
		"Hyper-V's record of the changes to a disk")
	SideFileState = phrase("side-file-state",
		"the runtime state of a Hyper-V VM")
	CheckpointParentMissing = phrase("checkpoint-parent-missing",
		"{name} has only the changes to {file}, which is missing: copy that file next to it, or name it too")
	CheckpointParentDiffers = phrase("checkpoint-parent-differs",
		"{name} does not fit its parent {other_name}, which is another disk or was changed after the checkpoint: copy the right "+
			"file")
	CheckpointsOfOneDisk = phrase("checkpoints-of-one-disk",
		"{name} and {other_name} are different checkpoints of one disk: name only the current one, or import the VM's directory")
	NewerHypervCheckpoint = phrase("newer-hyperv-checkpoint",
		"{name} has only an old state of the disk: the newer data is in the checkpoint {other_name} next to it. Import the latest "+
			"checkpoint, or all files of the disk. To import the old state, move {own} and its parents to another directory")
	SourceFileLocked = phrase("source-file-locked",
		"{name} is in use, so its VM still runs at the source: shut the VM down, or import an export or a snapshot of it")
	SourceSeemsToRun = refusalOf("discard-state", "source-seems-to-run",
		"the VM still runs at its source, as its files show ({sign}): shut it down. If the files are a snapshot or were left by a "+
			"crash, add --discard-state to start it as after a power failure")
	SourceStateUnknown = refusalOf("discard-state", "source-state-unknown",
		"the VM may be saved or running, because {name} cannot be read: {cause}. Copy it again, or add --discard-state")
	LargeSectorsOnSATA = phrase("large-sectors-on-sata",
		"{name} has logical sectors of 4096 bytes, which the bus sata lacks: use scsi or virtio")
	ImageHasLargeSectors = phrase("image-has-large-sectors",
		"{cause}: {name} has logical sectors of {size} bytes, which only the import of an unpacked file keeps: use `{action}`",
		"vm import {name:sh}")
)
