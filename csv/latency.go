package csv

import "time"

// LatencyBounds are the upper bounds of the latency histogram's buckets; an extra bucket counts slower
// operations. They range from a flash LUN to a failing SAN.
var LatencyBounds = [...]time.Duration{
	100 * time.Microsecond, 250 * time.Microsecond, 500 * time.Microsecond,
	time.Millisecond, 2500 * time.Microsecond, 5 * time.Millisecond, 10 * time.Millisecond, 25 * time.Millisecond, 50 * time.Millisecond,
	100 * time.Millisecond, 250 * time.Millisecond, 500 * time.Millisecond, time.Second, 5 * time.Second,
}

// Operations holds a node's statistics for one kind of operation on a volume.
type Operations struct {
	// Counts has one bucket per entry of LatencyBounds, plus an overflow bucket.
	Counts [len(LatencyBounds) + 1]uint64
	Bytes  uint64
	// Time is the total duration of the operations.
	Time time.Duration
}

// Traffic holds a node's read, write and sync statistics for a volume.
type Traffic struct{ Reads, Writes, Syncs Operations }
