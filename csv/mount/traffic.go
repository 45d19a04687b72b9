package mount

import (
	"slices"
	"sync/atomic"
	"time"

	"quorate/csv"
)

// operations counts the operations of one kind. It is lock-free, because every read and write of a VM updates
// it.
type operations struct {
	counts [len(csv.LatencyBounds) + 1]atomic.Uint64
	bytes  atomic.Uint64
	time   atomic.Int64
}

// add counts a successful operation.
func (o *operations) add(began time.Time, bytes int) {
	took := time.Since(began)
	at, _ := slices.BinarySearch(csv.LatencyBounds[:], took)
	o.counts[at].Add(1)
	o.bytes.Add(uint64(bytes))
	o.time.Add(int64(took))
}

func (o *operations) snapshot() (out csv.Operations) {
	for i := range o.counts {
		out.Counts[i] = o.counts[i].Load()
	}
	out.Bytes, out.Time = o.bytes.Load(), time.Duration(o.time.Load())
	return out
}

// traffic counts the operations of a mount.
type traffic struct{ reads, writes, syncs operations }

// Traffic returns the I/O statistics since this process began serving the mount.
func (m *Mount) Traffic() csv.Traffic {
	return csv.Traffic{Reads: m.traffic.reads.snapshot(), Writes: m.traffic.writes.snapshot(), Syncs: m.traffic.syncs.snapshot()}
}
