// Package coordinator serves the metadata of a cluster shared volume to the clients on all nodes,
// and is the only one that writes it.
//
// It owns the open volume, the sessions of the nodes, and the tables of leases and locks. noded
// calls it on the node that coordinates the volume: New with the LUN, Serve for each connection,
// Evict after a node was fenced, and Relinquish to hand the volume over. It never decides who
// coordinates, and never fences. It reads and writes file data only for nodes that have lost their
// path, and to zero the edges of holes.
//
// How it works: each request has a goroutine, which waits with one lock until nothing conflicts
// with it (the grace period, leases of others, a lock), changes the volume in memory, and queues
// its answer behind the journal: no answer is sent before the changes on which it depends are
// durable. One goroutine writes the journal, with one record for all changes since the last one.
//
// A new coordinator waits for every node in the volume's own list of sessions, until that node has
// reconnected and claimed what it holds, or is evicted. There is no time limit: only the cluster
// can know that a node is gone.
//
// A sequential writer gets space in advance. What it has not written is freed when nobody has the file
// open any more. Such space is marked on the LUN, so a later coordinator frees it too.
//
// Traps: a broken connection does not change what its node holds. Answers and recalls to one client
// are sent in the order of the decisions; clients depend on that.
package coordinator
