// Package client accesses a cluster shared volume on one node. It reads and writes file data directly on the
// LUN, and sends all other operations to the coordinator.
//
// The client owns this node's cache of the volume (attributes, names and extents, protected by leases), its
// open files and its locks. csv/mount calls it, with one method for each operation. noded calls
// SetCoordinator when the coordinator changes, and Abort when the node was fenced. The client never
// decides which node coordinates, and never registers or fences: it is given the gate in front of the LUN.
//
// Operations that need the coordinator wait while there is none. Requests are numbered and resent to the next
// coordinator, which returns the results of those that the previous one had executed. While the path to the
// LUN is lost, I/O goes through the coordinator, which first ends this node's commands in progress. Callers
// get an error only if the operation itself is refused, or after Abort.
//
// I/O and lease recalls interact as follows. An operation pins the inode for as long as it uses cached data,
// and a recall is acknowledged when no pin is left. No operation waits for the coordinator while holding a
// pin, except to commit data written under an exclusive lease, which the coordinator accepts without waiting.
// The goroutine that reads the connection stores a granted lease, and pins it for the requester, before it
// handles the next frame. Each grant can thus be used for at least one operation.
//
// A write to new space, or past the end of a file, completes when its data is on the LUN. It is reported to
// the coordinator soon after, batched with other writes. Until it is recorded, the inode stays pinned with
// the exclusive lease, so other nodes that access the file wait. If the coordinator changes, unrecorded
// writes are reported again to the next one; if this process is killed, the next process reports them (see
// Keep). They are lost with the node unless they were synced. Everything that this node guarantees about a
// file (Sync, its length, its times, a new name) happens after the writes are recorded.
//
// Caveats: one mutex guards everything. It is never held during I/O.
package client
