// Package coordinator serves the metadata of a cluster shared volume to the clients on all nodes, and is the
// only writer of that metadata.
//
// It owns the open volume, the nodes' sessions, and the lease and lock tables. noded calls it on the node
// that coordinates the volume: New with the LUN, Serve for each connection, Evict after a node was fenced,
// and Relinquish to hand the volume over. It never decides which node coordinates, and never fences. It reads
// and writes file data only for nodes that have lost their path, and to zero the edges of holes.
//
// Each request runs in its own goroutine. Under a single mutex, the goroutine waits until there is no
// conflict (the grace period, other nodes' leases, a file lock), changes the volume in memory, and queues the
// response. No response is sent before the changes that it depends on are durable. One goroutine writes the
// journal, and batches all changes since the last record into one record.
//
// A new coordinator waits for every node in the volume's on-disk session list, until that node has
// reconnected and reclaimed its leases and locks, or is evicted. There is no timeout: only the cluster can
// know that a node is gone.
//
// Space is preallocated for sequential writers. The unwritten part is freed once no node has the file open.
// Preallocated space is marked on the LUN, so a later coordinator frees it too.
//
// Caveats: a node keeps its leases and locks when its connection breaks. Responses and recalls are sent to a
// client in the order in which they were decided; clients depend on that order.
package coordinator
