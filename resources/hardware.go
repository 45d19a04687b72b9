package resources

// Virtual hardware that not every node can provide, because it needs programs or files in addition to QEMU.
// VMs require it and nodes report it under these names.
const (
	HardwareUEFI       = "uefi"
	HardwareSecureBoot = "secure-boot"
	HardwareTPM        = "tpm"
)
