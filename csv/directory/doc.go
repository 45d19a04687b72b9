// Package directory handles volumes that are directories on a third-party shared file system. It tests
// whether several nodes really see the same directory, marks the directory, and monitors it from one node.
//
// node/clusterd calls it to test a directory before it becomes a volume, and node/noded to attach the
// volume. It does not mount the file system and is not in the data path. quorum/witness decides which file
// systems are allowed (Shared).
//
// Quorate cannot fence a failed node from such a directory. The file system itself must break QEMU's locks on
// the disk images, and reject the node's later writes. Only file systems that do so are allowed.
//
// Caveats: if the file server does not respond, calls hang in the kernel and cannot be cancelled. Each call
// therefore runs in its own goroutine and is abandoned when its context is done. At most maxHanging calls per
// directory run at a time.
package directory
