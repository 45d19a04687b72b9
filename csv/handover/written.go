package handover

import (
	"maps"
	"slices"

	"quorate/csv"
)

// batchedWrite is a write, with the number of the batch that reports it to the coordinator.
type batchedWrite struct {
	batch uint64
	csv.Written
}

// tryMerge merges b into n if b continues n, and reports whether it did.
func (n *batchedWrite) tryMerge(b batchedWrite) bool {
	next := b.N == 0 || n.N > 0 && b.File == n.File+uint64(n.N) && b.Phys == n.Phys+uint64(n.N)
	if n.batch != b.batch || !next || uint64(n.N)+uint64(b.N) >= 1<<32 {
		return false
	}
	n.N += b.N
	n.Size, n.Mtime = max(n.Size, b.Size), max(n.Mtime, b.Mtime)
	return true
}

// noteWritten applies a record of kind written.
func (h *File) noteWritten(n batchedWrite) {
	ns := h.written[n.Ino]
	if len(ns) > 0 && ns[len(ns)-1].tryMerge(n) {
		return
	}
	h.written[n.Ino] = append(ns, n)
}

// noteRecorded applies a record of kind recorded.
func (h *File) noteRecorded(ino, batch uint64) {
	ns := slices.DeleteFunc(h.written[ino], func(n batchedWrite) bool { return n.batch <= batch })
	h.written[ino] = ns
	if len(ns) == 0 {
		delete(h.written, ino)
	}
}

func writtenRecord(n batchedWrite) record {
	return record{
		kind: written, ino: n.Ino, id: n.batch, origin: n.Phys, start: int64(n.File), end: n.Size, pid: n.N, time: n.Mtime,
	}
}

func (r record) written() batchedWrite {
	return batchedWrite{r.id, csv.Written{
		Ino: r.ino, File: uint64(r.start), Phys: r.origin, N: r.pid, Size: r.end, Mtime: r.time,
	}}
}

// Written stores a write that the given batch will report to the coordinator.
func (h *File) Written(batch uint64, w csv.Written) {
	h.addRecord(writtenRecord(batchedWrite{batch, w}))
}

// Recorded notes that the coordinator has recorded an inode's batches up to and including batch.
func (h *File) Recorded(ino, batch uint64) { h.addRecord(record{kind: recorded, ino: ino, id: batch}) }

// Unrecorded returns the writes that the coordinator may not have recorded, oldest first for each inode.
func (h *File) Unrecorded() []csv.Written {
	h.mu.Lock()
	defer h.mu.Unlock()
	var out []csv.Written
	for _, ino := range slices.Sorted(maps.Keys(h.written)) {
		for _, n := range h.written[ino] {
			out = append(out, n.Written)
		}
	}
	return out
}
