package vhd

import (
	"io"
	"slices"
	"uuid"
)

// The layout of a log entry (2.3.1).
const (
	logSector      = 4 * kib
	logHeaderSize  = 64
	descriptorSize = 32
)

// Limits of a log that must be replayed. That of Hyper-V has 1 MiB.
const (
	maxLogSize   = 16 * mib
	maxLogWrites = mib / descriptorSize
)

// logEntry is a valid entry (2.3.1.1). tail and next are the sectors of the log at which other entries begin.
type logEntry struct {
	sequence                  uint64
	tail, next                int
	flushedLength, lastLength int64
	writes                    []logWrite
}

// logWrite is a change to the file. Without data it writes zeros.
type logWrite struct {
	Extent
	data []byte
}

// replay makes the file read as if its log had been applied (2.3.3).
func (f *File) replay(log Extent, id uuid.UUID) error {
	if log.Length%mib != 0 || log.Length > maxLogSize {
		return damaged("its log has %d bytes", log.Length)
	}
	ring, err := read(f.content, log.Offset, log.Length)
	if err != nil {
		return err
	}
	entries, isUsed := parseLog(ring, id)
	if !isUsed { // the header gets the ID before the first entry is written (2.2.2), and QEMU accepts that state too
		return nil
	}
	active := activeSequence(entries)
	if active == nil {
		return damaged("its log has no complete sequence")
	}
	head := active[len(active)-1]
	if f.length < head.flushedLength {
		return damaged("it has %d bytes instead of at least %d", f.length, head.flushedLength)
	}
	view := &replayed{file: f.content, fileLength: f.length, length: max(f.length, head.lastLength)}
	for _, e := range active {
		for _, w := range e.writes {
			view.writes = append(view.writes, w)
			view.length = max(view.length, w.end())
		}
	}
	if len(view.writes) > maxLogWrites || view.length > maxFileSize {
		return damaged("its log has %d changes to a file of %d bytes", len(view.writes), view.length)
	}
	f.content = view
	f.length = view.length
	f.Replayed = true
	return nil
}

// parseLog returns the valid entry, or nil, for each sector of the log. isUsed is set if any entry has the ID, even an invalid one.
func parseLog(ring []byte, id uuid.UUID) (entries []*logEntry, isUsed bool) {
	entries = make([]*logEntry, len(ring)/logSector)
	twice := slices.Concat(ring, ring) // an entry may wrap around
	budget := 4 * len(ring)            // only torn entries overlap others
	for sector := range entries {
		b := twice[sector*logSector:]
		if string(b[:4]) != "loge" || guidAt(b[32:]) != id {
			continue
		}
		isUsed = true
		length := int64(little.Uint32(b[8:]))
		tail := int64(little.Uint32(b[12:]))
		if length == 0 || length%logSector != 0 || length > int64(len(ring)) || tail%logSector != 0 || tail >= int64(len(ring)) {
			continue
		}
		if budget -= int(length); budget < 0 {
			return nil, true
		}
		if e := parseLogEntry(b[:length]); e != nil {
			e.tail = int(tail / logSector)
			e.next = (sector + int(length/logSector)) % len(entries)
			entries[sector] = e
		}
	}
	return entries, isUsed
}

// parseLogEntry returns nil for an invalid entry (2.3.1.1 to 2.3.1.4).
func parseLogEntry(b []byte) *logEntry {
	e := &logEntry{
		sequence: little.Uint64(b[16:]), flushedLength: bounded(little.Uint64(b[48:])), lastLength: bounded(little.Uint64(b[56:])),
	}
	descriptorsEnd := logHeaderSize + descriptorSize*int64(little.Uint32(b[24:]))
	if descriptorsEnd > int64(len(b)) || !isIntact(b, "loge") {
		return nil
	}
	data := b[divideUp(descriptorsEnd, logSector)*logSector:]
	for d := range slices.Chunk(b[logHeaderSize:descriptorsEnd], descriptorSize) {
		w := logWrite{Extent: Extent{bounded(little.Uint64(d[16:])), logSector}}
		switch kind := string(d[:4]); {
		case kind == "zero":
			w.Length = bounded(little.Uint64(d[8:]))
		case kind == "desc" && isDataSector(data, e.sequence):
			w.data = slices.Concat(d[8:16], data[8:logSector-4], d[4:8])
			data = data[logSector:]
		default:
			return nil
		}
		if little.Uint64(d[24:]) != e.sequence || w.Offset%logSector != 0 || w.Length%logSector != 0 {
			return nil
		}
		e.writes = append(e.writes, w)
	}
	return e
}

func isDataSector(b []byte, sequence uint64) bool {
	return len(b) >= logSector && string(b[:4]) == "data" &&
		uint64(little.Uint32(b[4:]))<<32|uint64(little.Uint32(b[logSector-4:])) == sequence
}

// activeSequence returns the newest sequence that is complete from its tail to its head (2.3.2), or nil.
func activeSequence(entries []*logEntry) (active []*logEntry) {
	for _, head := range entries {
		if head == nil || active != nil && head.sequence <= active[len(active)-1].sequence {
			continue
		}
		var run []*logEntry
		for e := entries[head.tail]; e != nil && (run == nil || e.sequence == run[len(run)-1].sequence+1); e = entries[e.next] {
			run = append(run, e)
			if e == head {
				active = run
				break
			}
		}
	}
	return active
}

// replayed is a file with the writes of its log, which may have extended it.
type replayed struct {
	file               io.ReaderAt
	fileLength, length int64
	writes             []logWrite
}

// ReadAt implements io.ReaderAt.
func (r *replayed) ReadAt(b []byte, at int64) (int, error) {
	end := at + int64(len(b))
	if end > r.length {
		return 0, io.EOF
	}
	stored := max(0, min(end, r.fileLength)-at)
	if err := readFull(r.file, b[:stored], at); err != nil {
		return 0, err
	}
	clear(b[stored:])
	for _, w := range r.writes {
		switch from, to := max(at, w.Offset), min(end, w.end()); {
		case from >= to:
		case w.data == nil:
			clear(b[from-at : to-at])
		default:
			copy(b[from-at:to-at], w.data[from-w.Offset:])
		}
	}
	return len(b), nil
}
