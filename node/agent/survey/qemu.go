package survey

import (
	"context"
	"fmt"
	"slices"

	"quorate/cluster/api/apipb"
	"quorate/host/qemu/qemucaps"
	"quorate/resources/vm"
)

// devices are the QEMU devices that VMs may have, with the VMs that need each.
var devices = []struct{ name, use string }{
	{"VGA", "every VM"},
	{"isa-serial", "every VM"},
	{"pcie-root-port", "every VM"},
	{"virtio-rng-pci", "every VM"},
	{"virtio-scsi-pci", "every VM"},
	{"virtio-blk-pci", "VMs with virtio disks"},
	{"scsi-hd", "VMs with SCSI disks"},
	{"ide-hd", "VMs with SATA disks"},
	{"ide-cd", "VMs with CD drives"},
	{"scsi-cd", "VMs with cloud-init data"},
	{"virtio-net-pci", "VMs with virtio NICs"},
	{"e1000e", "VMs with e1000e NICs"},
	{"virtio-serial-pci", "VMs with a guest agent"},
	{"vmgenid", "VMs with a generation ID"},
	{"qemu-xhci", "VMs with a tablet"},
	{"usb-tablet", "VMs with a tablet"},
	{"tpm-crb", "VMs with a TPM"},
}

// QEMU reports what the build of this node's QEMU lacks. program may be empty, as in vm.Options. It returns nil
// if QEMU cannot be asked; the check of the accelerator reports that.
func QEMU(ctx context.Context, program string) *apipb.QemuBuild {
	host, err := vm.NewHost(vm.Options{Binary: program})
	if err != nil {
		return nil
	}
	build, err := qemucaps.Of(ctx, host.Program())
	if err != nil {
		return nil
	}
	return describeBuild(build)
}

func describeBuild(build qemucaps.Build) *apipb.QemuBuild {
	out := &apipb.QemuBuild{}
	for _, d := range devices {
		if !slices.Contains(build.Devices, d.name) {
			out.Missing = append(out.Missing, fmt.Sprintf("the device %s, needed by %s", d.name, d.use))
		}
	}
	if !build.Zstd {
		out.Limits = append(out.Limits, "zstd, so migrations are not compressed")
	}
	if !build.SnapshotFilter {
		out.Limits = append(out.Limits, "the copy-before-write filter, so a full volume briefly pauses a VM during its backup")
	}
	return out
}
