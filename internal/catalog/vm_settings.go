package catalog

// Refusals about the settings and the files of VMs.
var (
	HostNameInvalid = refusalOf("hostname", "host-name-invalid",
		"the host name {hostname:q} is not valid: use letters, digits and hyphens, as in web1 or web1.example.org")
	AddressNeedsNIC = refusalOf("network", "address-needs-nic",
		"the address {address} needs a NIC: add one with --network")
	CloudInitTooLarge = refusalOf("cloud-init", "cloud-init-too-large",
		"the cloud-init file has {count} bytes; at most {max_user_data} are allowed")
	CloudInitFirstLine = refusalOf("cloud-init", "cloud-init-first-line",
		"the cloud-init file begins with {line}, which cloud-init ignores: the first line of a configuration must be {cloud_config}")
	CloudInitNotYaml    = refusalOf("cloud-init", "cloud-init-not-yaml", "the cloud-init file is not valid YAML: {cause}")
	GatewayNeedsAddress = refusalOf("address", "gateway-needs-address",
		"a gateway and name servers need an address: add --address, as in 192.0.2.10/24")
	GuestAddressInvalid = refusalOf("address", "guest-address-invalid",
		"the address {address:q} is not valid: write it with its prefix length, as in 192.0.2.10/24")
	GatewayInvalid = refusalOf("gateway", "gateway-invalid",
		"the gateway {gateway:q} is not an IP address, such as 192.0.2.1")
	GatewayIsOwnAddress = refusalOf("gateway", "gateway-is-own-address", "the gateway {gateway} is the VM's own address")
	GatewayOutside      = refusalOf("gateway", "gateway-outside",
		"the gateway {gateway} is not in the network {network} of the VM")
	NameServerInvalid = refusalOf("dns", "name-server-invalid",
		"the name server {name:q} is not an IP address, such as 192.0.2.53")
	SSHKeysTooLarge = refusalOf("ssh-key", "ssh-keys-too-large",
		"the files with SSH keys have {count} bytes; at most {max_keys} are allowed")
	SSHKeyPrivate = refusalOf("ssh-key", "ssh-key-private",
		"this is a private SSH key, which must not be shared: specify the public key file, which ends with .pub")
	SSHKeyIncomplete = refusalOf("ssh-key", "ssh-key-incomplete",
		"the SSH key is incomplete: it lacks the line {end_key:q}")
	SSHKeyDamaged = refusalOf("ssh-key", "ssh-key-damaged", "the SSH key is damaged: save it again ({cause})")
	SSHKeyPem     = refusalOf("ssh-key", "ssh-key-pem",
		"the public key is in the form PEM: convert it with `ssh-keygen -i -m PKCS8 -f FILE`")
	SSHKeyInvalid = refusalOf("ssh-key", "ssh-key-invalid",
		"{line} is not a public SSH key, such as ssh-ed25519 AAAA...: name a file that ends with .pub")
	SSHKeyFileEmpty    = refusalOf("ssh-key", "ssh-key-file-empty", "the file for --ssh-key has no key in it")
	SettingRangeOrNone = phrase("setting-range-or-none", "{key} {number} must be between {min} and {max}, or 0 for none")
	SettingRange       = phrase("setting-range", "{key} {number} must be between {min} and {max}")
	SettingTooMany     = phrase("setting-too-many", "there are {count} {key}; at most {max} are allowed")
	SettingNotAChoice  = phrase("setting-not-a-choice", "{key} {text:q} must be one of {choices}")
	SettingTooLong     = phrase("setting-too-long", "{key} has {count} bytes; at most {max} of UTF-8 are allowed")
	CPUsAboveMaximum   = refusalOf("max-cpus", "cpus-above-maximum",
		"cpus {cpus} is more than max_cpus {max_cpus}: raise that too (--max-cpus)")
	MemoryAboveMaximum = refusalOf("max-memory", "memory-above-maximum",
		"memory_mib {memory} is more than max_memory_mib {max_memory}: raise that too (--max-memory)")
	AddedCPUsUnfit = phrase("added-cpus-unfit",
		"added_cpus {added_cpus} does not fit cpus and max_cpus: remove it from the settings")
	DimmsUnfit = phrase("dimms-unfit",
		"dimms does not fit memory_mib and max_memory_mib: remove it from the settings")
	NICModelInvalid = refusalOf("model", "nic-model-invalid", "the model {cause}")
	NICAmbiguous    = phrase("nic-ambiguous",
		"several of its NICs are connected to {text}: name one by its address, as in {nics}")
	NoNics          = phrase("no-nics", "it has no NICs")
	NoSuchNIC       = phrase("no-such-nic", "it has no NIC {text:q}: its NICs are {nics}")
	SettingConflict = phrase("setting-conflict",
		"the setting {setting} of {vm} was changed meanwhile, so nothing was done: read the settings again, and repeat your change")
	ChangeInvalid          = phrase("change-invalid", "the VM cannot be changed like this")
	BusInvalid             = refusalOf("bus", "bus-invalid", "the bus {cause}")
	AlreadyADisk           = phrase("already-a-disk", "{path} is already one of its disks")
	SlotsTakenUntilRestart = refusalOf("bus", "slots-taken-until-restart",
		"all slots for {bus:word} are taken by devices that it keeps until its next start: stop and start it first")
	SlotsTaken       = refusalOf("bus", "slots-taken", "all its slots for {bus:word} are taken: remove a device")
	LastBackedUpDisk = phrase("last-backed-up-disk",
		"{path} is the last of its disks that is backed up: take the VM out of its schedules instead")
	DiskOutsideDirectory = phrase("disk-outside-directory",
		"{path} is not in the VM's directory: remove the disk without its file, and delete the file by hand")
	RunsFromDisk    = phrase("runs-from-disk", "it runs from {path}: stop it first")
	DiskNameMissing = phrase("disk-name-missing", "name one of its disks: {disk_paths}")
	DiskAmbiguous   = phrase("disk-ambiguous",
		"{text:q} could be several of its disks: write the path as it is in {disk_paths}")
	NoSuchVMDisk    = phrase("no-such-vm-disk", "it has no disk {text:q}: its disks are {disk_paths}")
	DiskFileOutside = refusalOf("file", "disk-file-outside",
		"{cause}: {given:q} is not a disk in its directory: move the file to {folder}, and give its name")
	DiskFileMissing     = refusalOf("file", "disk-file-missing", "{cause}: there is no file {path:q} in {folder}")
	DiskFormatAmbiguous = refusalOf("format", "disk-format-ambiguous",
		"it has a qcow2 header, but a different file extension: give its format, qcow2 or raw")
	DiskCannotShrink = refusalOf("size", "disk-cannot-shrink",
		"it has {size_now}, and cannot shrink to {wanted}: the data at its end would be lost")
	DiskFileStays = phrase("disk-file-stays",
		"the VM does not have {path} any more, but the file stays in its directory: {cause}")
	DiskFileNotDeleted = phrase("disk-file-not-deleted",
		"the VM does not have {path} any more, but the file was not deleted: {cause}")
	CheckpointsNeedDisks = phrase("checkpoints-need-disks",
		"{cause}: it has checkpoints, which depend on its current disks: delete them first with `{action}`",
		"checkpoint delete {base:sh} --all")
	FileUnchanged       = phrase("file-unchanged", "{file} was not changed: {cause}")
	FileEditedMeanwhile = phrase("file-edited-meanwhile",
		"{file} still contains the change: somebody else has edited it meanwhile")
	SettingsWithAnchors = phrase("settings-with-anchors",
		"its values depend on each other (YAML anchors or merge keys): edit it by hand")
	SecureBootWithoutUEFI = refusalOf("secure-boot", "secure-boot-without-uefi",
		"it needs UEFI for Secure Boot: use `{action}`",
		"vm set {vm:sh} --firmware uefi --secure-boot")
	CertificatesWithoutSecureBoot = phrase("certificates-without-secure-boot",
		"it has no Secure Boot, and so no certificates: switch it on with `{action}`",
		"vm set {vm:sh} --secure-boot")
	FirmwareChangeNeedsStop = phrase("firmware-change-needs-stop",
		"its firmware, Secure Boot, certificates and TPM can be changed only while it is off: stop it first with `{action}`",
		"vm stop {vm:sh}")
	SettingChangeNeedsStop = phrase("setting-change-needs-stop",
		"{setting} can be changed only while it is off: stop it first with `{action}`",
		"vm stop {vm:sh}")
	CheckpointsNeedFirmware = phrase("checkpoints-need-firmware",
		"{cause}: it has checkpoints, which include its UEFI variables or lack them: delete them first with `{action}`",
		"checkpoint delete {base:sh} --all")
	DiskNotTrashed         = phrase("disk-not-trashed", "{path} cannot be moved to the trash, and is unchanged: {cause}")
	DirectoryNameTaken     = refusalOf("name", "directory-name-taken", "{cause}: {to}; choose another name")
	DiskOutsideNotClonable = phrase("disk-outside-not-clonable",
		"{vm} has a disk outside its directory, {path}, which two VMs cannot share: move it into the directory first")
	NoDriveForCloudInit = phrase("no-drive-for-cloud-init",
		"both CD drives are in use, and there is no third one for cloud-init")
	NameAlreadyInUse     = phrase("name-already-in-use", "the name is already in use")
	CreationInvalid      = phrase("creation-invalid", "the VM cannot be created like this")
	CreationWithoutDrive = phrase("creation-without-drive",
		"{cause}: both CD drives are in use, and there is no third one for cloud-init")
	InstallationISOInvalid = refusalOf("iso", "installation-iso-invalid", "the installation ISO image: {cause}")
	ImageInvalid           = refusalOf("image", "image-invalid", "{cause}: the image {image}: {reason}")
	IopsRange              = refusalOf("max-iops", "iops-range",
		"disks[{number}].max_iops {max_iops} must be between 1 and {highest_iops}, or 0 for no limit")
	ThroughputRange = refusalOf("max-throughput", "throughput-range",
		"disks[{index}].max_throughput of {rate} bytes per second must be between 64KiB/s and 1TiB/s, or 0 for no limit")
	LimitsOfFirmwareDisk = phrase("limits-of-firmware-disk",
		"disks[{number}] has the variables of the firmware, and cannot have limits")
	QEMULacksDisk     = phrase("qemu-lacks-disk", "its QEMU does not have {path}")
	NotARegularFile   = phrase("not-a-regular-file", "it is not a regular file, whose size could be read and changed")
	BasedOnOtherImage = phrase("based-on-other-image",
		"it is based on another image, {path}: enlarge it while the VM runs")
	GenerationIDInvalid = phrase("generation-id-invalid",
		"generation_id {generation_id:q} must have the form xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx in hexadecimal")
	RevisionUnknown = phrase("revision-unknown",
		"revision {revision} of the hardware is unknown to this version: remove it from the settings")
	SecureBootNeedsFirmware = refusalOf("firmware", "secure-boot-needs-firmware", "secure_boot needs firmware: uefi")
	FlashDiskMismatch       = phrase("flash-disk-mismatch",
		"firmware: uefi needs a disk with the bus flash for its variables, and no other firmware has one")
	FlashDiskFirst = phrase("flash-disk-first",
		"disks[0] is the boot disk: move the disk with the bus flash to the end")
	SocketsUneven = refusalOf("sockets", "sockets-uneven",
		"sockets {sockets} must divide the {possible_cpus} vCPUs into equal parts")
	SlotRange     = phrase("slot-range", "{key}.slot {slot} must be between 1 and {slots}")
	SlotMissing   = phrase("slot-missing", "{key} needs a slot between 1 and {slots}")
	SlotUsedTwice = phrase("slot-used-twice", "{key}.slot {slot} is used twice")
	NICVLANRange  = refusalOf("vlan", "nic-vlan-range", "{key}.vlan {vlan} must be between 1 and {max_vlan}")
	NoCdDriveYet  = phrase("no-cd-drive-yet", "it has no CD drive yet: stop and start it to add one")
	CdDriveLocked = refusalOf("force", "cd-drive-locked",
		"the guest has locked its CD drive: eject it in the guest, or use --force")
	ForeignMedium    = phrase("foreign-medium", "QEMU has {medium:q} in its drive, which Quorate did not insert")
	RenameBreaksBase = phrase("rename-breaks-base",
		"{cause}: a disk of {vm} is based on {base}, and would not find it any more: make the disk independent with `qemu-img "+
			"rebase -b \"\"`")
	RevivalBreaksBase = phrase("revival-breaks-base",
		"its disk {path} is based on {base}, which it would not have any more: restore it as {vm}")
	IsATemplate         = phrase("is-a-template", "is a template")
	TemplateCannotStart = phrase("template-cannot-start",
		"{vm} {cause}, and cannot be started: create a VM from it with `{action}`",
		"vm clone")
	CannotBeVMName = refusalOf("name", "cannot-be-vm-name", "cannot be the name of a VM")
	UUIDInvalid    = phrase("uuid-invalid",
		"uuid {uuid:q} must have the form xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx in lower-case hexadecimal")
	MachineTypeInvalid = refusalOf("machine-type", "machine-type-invalid",
		"machine_type {machine_type:q} is not a machine type of QEMU, such as {default_machine_type}")
	NotACPUModel = refusalOf("cpu", "not-a-cpu-model",
		"cpu_model {cpu_model:q} is not a CPU model, such as {example}")
	InitrdNeedsKernel = phrase("initrd-needs-kernel", "initrd and append need a kernel")
	TooManyDisks      = phrase("too-many-disks", "there are {count} disks; at most {max_disks} are allowed")
	NoBootDevice      = phrase("no-boot-device", "nothing to boot from: add a disk, an iso or a kernel")
	DiskPathInvalid   = phrase("disk-path-invalid", "disks[{number}].path {path:q} is empty or used twice")
	DiskFormatInvalid = phrase("disk-format-invalid", "disks[{number}].format {format:q} must be raw or qcow2")
	DiskSizeInvalid   = refusalOf("size", "disk-size-invalid",
		"disks[{number}].size {bytes} is not a valid size in bytes")
	ZeroByte          = phrase("zero-byte", "{value:q} contains a zero byte")
	TooManyNics       = phrase("too-many-nics", "there are {count} networks; at most {max_networks} are allowed")
	NICWithoutNetwork = refusalOf("network", "nic-without-network", "networks[{number}].name is empty")
	MACInvalid        = refusalOf("mac", "mac-invalid",
		"networks[{number}].mac {mac:q} is not a valid MAC address: write it as 52:54:00:12:34:56")
	MACUsedTwice = refusalOf("mac", "mac-used-twice", "networks[{number}].mac {mac} is used twice")
)

// Reasons and other parts of sentences about the settings and the files of VMs.
var (
	KeyWithCause    = phrase("key-with-cause", "{first} {second}")
	Bytes           = phrase("bytes", "{bytes} bytes")
	ThreeParts      = phrase("three-parts", "{first}: {second}: {third}")
	ValueWithCauses = phrase("value-with-causes", "{first:q} {second}: {third}")
)
