package vm

// The code that starts VMs and the benchmarks both take the engine from here, so that the figures describe what VMs get.

// AIO is QEMU's engine for asynchronous I/O on a raw disk (BlockdevAioOptions in qapi/block-core.json). It is not
// io_uring, because a killed process has exited only when its native requests have ended (exit_aio in fs/aio.c of
// Linux). The cluster relies on that before it starts the VM again.
const AIO = "native"

// AIOFor returns the engine for a writable file of an image format. A qcow2 file grows, and FUSE makes the submitter of
// an asynchronous write wait if it extends the file (fuse_direct_IO in fs/fuse/file.c of Linux). That would stop the
// thread that serves all disks, so such a file gets QEMU's pool of threads.
func AIOFor(format string) string {
	if format == "raw" {
		return AIO
	}
	return "threads"
}
