// Package capture takes snapshots of all disks of a VM, for protection/store.
//
// For a running VM it puts QEMU's copy-before-write filter on each disk, and reads the snapshot by NBD over a
// socket that it passes to QEMU. QEMU copies blocks that the guest overwrites to a scratch file in the VM's
// directory, and never waits for the reader. If QEMU forbids that filter, backup jobs do the same (job.go). A
// stopped VM is read through a separate QEMU.
//
// clusterd calls it, for one job per VM at a time. Clean needs no in-memory state: each step that must be
// undone is first recorded in QEMU as a block node.
//
// A dirty bitmap is named after the moment at which it began, and records until it is removed. So it is never
// wrong: either it exists, or the whole disk is read.
//
// Caveats: while a snapshot exists, query-block shows the filters instead of the disks' nodes, and a
// migration fails. The guest agent's port serves one client, so no other client may be connected.
package capture
