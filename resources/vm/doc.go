// Package vm manages virtual machines: their settings on a volume, and the QEMU processes that run them on
// this node.
//
// A VM's directory contains its settings file (<Name>.yaml) and its disks; Create makes it. A Host starts
// VMs, finds running VMs after a restart of clusterd, and returns a Machine to control each of them.
//
// The node's agent calls it. It never decides where a VM runs, and does not know the VM's owner: the caller
// of Start must have the right to start it. migration/agent migrates VMs, using the VM's monitor.
//
// QEMU runs independently: it is started detached, in its own session, and survives the process that started
// it. Under systemd it is moved to its own scope; KillMode=process covers the time until then. noded kills
// the VMs of a node that has lost its lease. It finds them with Owned, without the help of any other process,
// including QEMU.
//
// Each VM runs as its own user, recorded as the group of the VM's run directory. QEMU opens no file by path:
// Start passes open descriptors for everything that the VM needs, and so do the methods that add devices.
//
// Caveats: a PID alone proves nothing, since PIDs are reused; a VM is identified by its pid file together
// with the process's user. A descriptor that stays open after it was passed to QEMU keeps the disk locked
// when QEMU has exited. QEMU serves one client per monitor, so each VM has two monitor sockets.
package vm
