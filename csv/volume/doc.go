// Package volume implements the on-disk format of a cluster shared volume: labels, roots, journal, the
// metadata tree, and space allocation.
//
// It is called by csv/coordinator, the only writer of a volume, and by noded to format a LUN. It is
// deterministic over disk.Device: it uses no goroutines, clocks or random numbers; the caller passes in times
// and identities. A Volume is not safe for concurrent use, except that Write and WriteCheckpoint may run
// while other methods change the state in memory.
//
// Space is counted in blocks of 64 KiB (BlockSize) from the start of the LUN:
//
//	0          label (4 KiB), root slots at 64 and 128 KiB
//	1 MiB      journal
//	...        blocks: file data and metadata alike
//	last MiB   copies of the label and root slots
//
// When a volume is extended to a grown LUN (Extend), the new last MiB is written first. The new size takes
// effect when the label at the start is written. Version 2 of the format (Upgrade) only raises the limits.
//
// All metadata (inodes, directory entries, extents, attributes, orphans, sessions, results) is one ordered
// key-value map. A change is journaled as the keys that it put and deleted, with one checksummed record per
// group of operations, and is acknowledged once the write and the flush have completed. A checkpoint writes
// the changed leaves of the map to free blocks, and then a root that refers to them to one of two slots. Live
// blocks are never overwritten, so a crash at any instant leaves the last root and a journal that continues
// from it.
//
// New space is unwritten: it reads as zeros until a client reports that it has filled whole blocks (Commit).
// Bytes past the end of a file are garbage; a caller that extends a file zeroes them first. Space that was
// allocated for writes is provisional until it is written, and FreeProvisional frees it. Space reserved by
// fallocate is kept.
//
// Caveats: an operation is visible in memory before it is durable, so send no response before Done. A failed
// journal write may still take effect. Either retry the same record at the same position, or abandon the
// volume and reopen it after a fence; never write a different record there. Space that an operation freed is
// not reused before that operation is durable.
package volume
