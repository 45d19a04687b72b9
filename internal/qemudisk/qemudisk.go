// Package qemudisk has the options with which QEMU reads and writes the files of a VM's disks. The code that starts
// VMs and the benchmarks both take them from here, so that the figures describe what VMs get.
package qemudisk

// AIO is QEMU's engine for asynchronous I/O (BlockdevAioOptions in qapi/block-core.json).
const AIO = "native"
