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
	CopyHasEnded        = phrase("copy-has-ended", "the disks of {vm} are no longer being copied")
	DisksNotCopied      = phrase("disks-not-copied", "the disks of {vm} are not copied")
	VolumeUnwritable    = phrase("volume-unwritable", "cannot write to the volume")
	FileUnreadable      = phrase("file-unreadable", "{name} cannot be read: {cause}")
	QEMUNbdEnded        = phrase("qemu-nbd-ended", "qemu-nbd has ended")
	ImportedFileChanged = phrase("imported-file-changed",
		"{name} was changed after the import began: put the files back as they were, with their times, or delete the VM and import it again")
	ImportLacksDisk  = phrase("import-lacks-disk", "the import has no disk {name:q}")
	ImportReaderDown = phrase("import-reader-down",
		"the imported files are read by {node}, which is down: start it, or give the VM's node the same files")
	OnNodeWithCause       = phrase("on-node-with-cause", "on {node}: {cause}")
	ImportShortRead       = phrase("import-short-read", "{node} has sent {count} bytes instead of {expected}")
	NotImportedFromHere   = phrase("not-imported-from-here", "{vm} is not being imported from this node")
	ImportReadTooLarge    = phrase("import-read-too-large", "{length} bytes at {offset} cannot be read at once")
	SourceHasNotResponded = phrase("source-has-not-responded", "their source has not responded")
	PointLacksDisk        = phrase("point-lacks-disk", "{cause}: the restore point has no disk {name:q}")
	BandwidthNegative     = refusalOf("bandwidth", "bandwidth-negative",
		"the bandwidth {bandwidth} is negative: give bytes per second, or 0 for no limit")
	DeletedOrRenamed     = phrase("deleted-or-renamed", "{vm} was deleted or renamed meanwhile")
	RunsWithDamagedBlock = phrase("runs-with-damaged-block",
		"{vm} runs, but {fault}. It pauses when it reads that block: copy its new data out, delete it, and use another restore point")
	KeyNeeded                    = phrase("key-needed", "{cause}: give it with `{action}`", "backup unlock {vm:sh} --key-file FILE")
	DirectoryDiffersFromDatabase = phrase("directory-differs-from-database", "the VM's directory does not match the database")
	TooManyImportedDisks         = phrase("too-many-imported-disks", "{name} describes {count} disks, which no VM can have")
	ApplianceLacksDisk           = phrase("appliance-lacks-disk", "{name} is incomplete: it lacks the disk {file}")
	DiskNotBesideDescriptor      = phrase("disk-not-beside-descriptor",
		"the disk {file} is not in the directory of {name}: copy it there, or name it too, as in `{action}`",
		"vm import {name:sh} {file:sh}")
	ImportedDiskWithCause = phrase("imported-disk-with-cause", "the disk {file} of {name}: {cause}")
	ImportedDiskMissing   = phrase("imported-disk-missing",
		"the disk {file} is missing: {name} is another disk of the VM. Name the disks that are in other directories too, as in `{action}`",
		"vm import {descriptor:sh} {file:sh}")
	DiskCompressionUnsupported = phrase("disk-compression-unsupported",
		"the disk {file} of {name} is compressed with {compression}, but appliances may use only gzip: unpack the disk, and name it too")
	ImportedFileEmpty = phrase("imported-file-empty", "{name} is empty: export the VM again")
	ChunkMissing      = phrase("chunk-missing",
		"it is incomplete: its chunks have {bytes} bytes, and {chunk_name} is missing. Transfer it again")
	TooManyChunks = phrase("too-many-chunks",
		"it has more than {max_chunks} chunks: join them with cat, and name the result too")
	ParentDiskMissing = phrase("parent-disk-missing",
		"it is missing, and {name} does not continue {other_name}: export the VM again without snapshots")
	ChunkSizeWrong = phrase("chunk-size-wrong", "{name} has {bytes} bytes instead of {chunk_size}: transfer it again")
	DisksShareName = phrase("disks-share-name",
		"{count} disks of {name} have the name of {other_name}: name all of them, in their order")
	DiskNotDescribed = phrase("disk-not-described",
		"{name} is not a disk of the VM that {other_name} describes: leave it out, or if the disks have new names, name all of them "+
			"in their order")
	ImportFileCount = phrase("import-file-count",
		"name the files of one VM: there are {count}, and at most {max_import_files} are allowed")
	TwoDescriptors  = phrase("two-descriptors", "{name} and {other_name} both describe a VM: import them one at a time")
	FileNamesItself = phrase("file-names-itself", "{files} names itself as its data file: it is damaged")
	NoSuchVMInFiles = refusalOf("vm", "no-such-vm-in-files",
		"the files have no VM {name:q}: choose one of {names} with --vm")
	NeitherFileNorDisk = phrase("neither-file-nor-disk", "{name} is neither a file nor a disk")
	XVAUnsupported     = phrase("xva-unsupported",
		"it is an export of XenServer or XCP-ng (XVA), which has its disks in small pieces: export the VM as an OVA file, or its "+
			"disks as VHD files")
	ArchiveWithoutDescriptor = phrase("archive-without-descriptor",
		"the archive has no OVF descriptor: unpack it, and import the disks in it")
	ArchiveWithDescriptors = phrase("archive-with-descriptors",
		"the archive has several OVF descriptors, such as {member:q} and {other_member:q}: unpack it, and import one of them")
	ApplianceCompressed = phrase("appliance-compressed",
		"the whole appliance is compressed: unpack it with `{kind} -dc < {name:sh} > plain.ova`, and import that")
	VmwareMemoryFile    = phrase("vmware-memory-file", "it is the memory of a VMware VM and not a disk: import the VMX file")
	SecureBootNeedsUEFI = refusalOf("secure-boot", "secure-boot-needs-uefi",
		"--secure-boot needs UEFI, but the VM has a BIOS: add --firmware uefi if its disk can boot that way")
	NothingToBoot = phrase("nothing-to-boot",
		"nothing to boot from: {name} describes no disk that can be imported. Create the VM with `{action}`",
		"vm create")
	OnShutdownInvalid = refusalOf("on-shutdown", "on-shutdown-invalid", "on shutdown: {cause}")
	BootDiskAmbiguous = refusalOf("boot-disk", "boot-disk-ambiguous",
		"--boot-disk {name:q} matches {count} disks: name one of {files}")
	TextTooLong        = phrase("text-too-long", "it has more than {max} bytes")
	ManifestUnreadable = refusalOf("skip-manifest", "manifest-unreadable",
		"the manifest {name} of {other_name} cannot be read: {cause}. Transfer it again, or add --skip-manifest")
	ManifestFileMissing = phrase("manifest-file-missing",
		"{name} is incomplete: it lacks {next}, which its manifest lists. Transfer it again")
	ManifestComparisonFailed = phrase("manifest-comparison-failed", "compare {name} with the manifest: {cause}")
	ManifestMismatch         = refusalOf("skip-manifest", "manifest-mismatch",
		"{name} differs from the manifest of the appliance, which has the checksum {digest} instead of {actual}: transfer it again. "+
			"If you have changed it on purpose, add --skip-manifest")
	ChooseAnotherName  = refusalOf("name", "choose-another-name", "{cause}. Choose another one with --name")
	NoNICOnNetwork     = refusalOf("network", "no-nic-on-network", "the VM has no NIC on {from:q}")
	SameFileTwice      = phrase("same-file-twice", "{name} and {other_name} are the same file: name each disk once")
	SnapshotsOfOneDisk = phrase("snapshots-of-one-disk",
		"{name} and {other_name} are different snapshots of one disk: import the VMX file, which names the current one")
	NewerVmwareSnapshot = phrase("newer-vmware-snapshot",
		"{name} has only an old state of the disk: the newer data is in the snapshot {other_name} next to it. Import the VMX file, or "+
			"name the latest snapshot. To import the old state, move the later snapshots to another directory")
	NewerVirtualboxSnapshot = phrase("newer-virtualbox-snapshot",
		"{name} has only an old state of the disk: the newer data is in the snapshot {other_name} next to it. Merge them in "+
			"VirtualBox: export the VM as an appliance (OVA), and import that. To import the old state, move {base} to another directory")
	PackedImageCannotStart = refusalOf("start", "packed-image-cannot-start",
		"{image} is compressed or in chunks, and must be unpacked before a VM can run from it: leave --start out")
	SSHImportNeedsRoot = phrase("ssh-import-needs-root", "only root on a node can import over ssh")
	SSHKeyNeeded       = phrase("ssh-key-needed",
		"clusterd on {node} must be able to reconnect by itself, so root there needs a key without a passphrase for that "+
			"computer (see ssh-copy-id(1)): {cause}")
	CannotRunFromFiles = refusalOf("start", "cannot-run-from-files",
		"the VM cannot run from its files, so leave --start out: {cause}")
	ImageWithCause      = phrase("image-with-cause", "image {image}: {cause}")
	CreatedButNotCopied = phrase("created-but-not-copied",
		"{vm} was created, but its disks are not copied until `{action}` succeeds: {cause}",
		"vm add {vm:sh}")
	ImportedButNotStarted = phrase("imported-but-not-started",
		"{vm} was imported, and its disks are being copied, but it has not started: {cause}")
)

// Reasons and other parts of sentences about imports, and disks that are still being copied.
var (
	FromImportedFiles    = phrase("from-imported-files", "from the imported files")
	FromRestorePoint     = phrase("from-restore-point", "from the restore point {point}")
	DisksNotCopiedYet    = phrase("disks-not-copied-yet", "its disks are not copied yet: {fault}")
	NounBoot             = phrase("noun-boot", "boot")
	NounOs               = phrase("noun-os", "os")
	NounClock            = phrase("noun-clock", "clock")
	NounFirmware         = phrase("noun-firmware", "firmware")
	NounDiskBus          = phrase("noun-disk-bus", "disk bus")
	NounCard             = phrase("noun-card", "card")
	TheImportedVM        = phrase("the-imported-vm", "the imported VM")
	ImportIdentityAdvice = refusalOf("start", "import-identity-advice",
		"leave --start out, and then run `{action}`",
		"vm add {vm:sh} --new-identity")
	ImportSpaceAdvice = refusalOf("volume", "import-space-advice",
		"free some space, choose another volume with --volume, or leave --start out if the images have much less data")
	ImportNameAdvice = refusalOf("name", "import-name-advice", "choose another name with --name")
)
