// Package history keeps the load of all VMs, nodes and volumes for a year, on each node and outside the database.
//
// A frame (package series) is known by its period and the node that measured it. Of two such frames, the one that covers more minutes is
// valid. So a node can copy what it lacks from any other, in any order and without quorum, and can itself condense finer frames into
// coarser ones, also those of a node that is lost.
//
// A frame is added in memory, and one goroutine writes it later, so no caller waits for the disk. The files are only appended to, and
// never synced, which would compete with raft's log: a frame that a power cut damages fails its checksum, and is copied again.
//
// The libraries for time series do not fit. Prometheus's TSDB maps its files into memory, where a page fault on a disk that hangs stops the
// whole daemon, and has one resolution. Whisper rewrites a page for each metric of each object every minute.
//
// Caveats: a frame has the time of its node's clock. A wrong clock misplaces the frames that are taken meanwhile, and deletes no others
// sooner than usual, because a tier loses a segment only when it gains one.
package history
