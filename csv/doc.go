// Package csv defines the rules of cluster shared volumes, which all nodes mount at the same time.
//
// It covers three things. Access: which node coordinates a volume, in which epoch, and how each node accesses
// it. The lease table (Leases): which nodes may use their cached data of an inode, and which must return
// their lease before the inode may change. The lock table (Locks): cluster-wide byte-range and whole-file
// locks.
//
// csv/coordinator keeps the tables, and csv/client keeps its own entries so that it can reclaim them from a
// new coordinator. The controller of package cluster reads Access and Ownership. The package is pure: no
// clock, no I/O, no goroutine. Its types must not be used concurrently.
//
// Recalls: a client with a lease on an inode reads and writes the file's data directly on the LUN, at the
// extents that it was given. Before the coordinator lets another node change these extents (or the size, or
// any attribute), it recalls the lease. The client responds only when none of its I/O depends on the lease.
// An unresponsive client cannot be ignored: either it responds, or its node is fenced. Silence measures how
// long a response is overdue.
//
// Caveats: a broken connection does not end a node's leases, because the node may still be writing. Only Drop
// ends them, which is called when the node has disconnected cleanly or was fenced.
package csv
