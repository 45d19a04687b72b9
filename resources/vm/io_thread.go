package vm

import (
	"context"

	"go.uber.org/zap"

	"quorate/host/qemu/qemucaps"
)

// An I/O thread is not the default, because QEMU 11.1 can lose an interrupt of such a disk when the VM is paused, as for a checkpoint
// or a migration. The thread defers the interrupt of a request (defer_call in virtio_irq, hw/virtio/virtio.c). If it loses its CPU then,
// virtio_blk_stop_ioeventfd sees the request as complete and closes the notifier, and the guest waits for ever.

// ioThreadSince is the first major version of QEMU whose VMs get an I/O thread. Earlier ones close the connections of an NBD export in
// that thread, and with the fix for CVE-2024-7409 they abort there (nbd_blockdev_client_closed in blockdev-nbd.c). So the end of each
// backup would kill the VM.
const ioThreadSince = 9

// hasIOThread reports whether a new process gets an I/O thread. The guest does not see it, so the two ends of a migration may differ.
func (h *Host) hasIOThread(ctx context.Context, s Settings) bool {
	if !s.IOThread {
		return false
	}
	build, err := qemucaps.Of(ctx, h.o.Binary)
	if err != nil {
		h.o.Log.Warn("QEMU's version is unknown, so the VM gets no I/O thread", zap.Error(err))
	}
	return build.Version.QEMU.Major >= ioThreadSince
}

// ioThreadArgs returns the options for a thread that serves the virtio and SCSI disks, also those that are added later, so that they
// do not wait for QEMU's main loop. The SATA controller cannot use one.
func (v invocation) ioThreadArgs() []string {
	if !v.ioThread {
		return nil
	}
	return []string{"-object", "iothread,id=io", "-global", "virtio-blk-pci.iothread=io", "-global", "virtio-scsi-pci.iothread=io"}
}
