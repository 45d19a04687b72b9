package record

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
)

const (
	// maxSegment is the size in bytes from which a new segment is begun. A deletion copies one segment at a time.
	maxSegment    = 1 << 20
	segmentSuffix = ".entries"
	// writePause is the least time between two writes, because each sync competes with those of raft's log.
	writePause = 200 * time.Millisecond
	retryPause = 2 * time.Second
	// upkeepEvery is how often old entries are deleted, and the running time is saved.
	upkeepEvery = time.Hour
	stateFile   = "state.json"
)

// savedState is what a store keeps beside its entries. If it is lost, entries are kept longer, and may be sent to syslog again.
type savedState struct {
	RunningTime int64                 `json:"running_time"`
	Sent        []*apipb.RecordRanges `json:"sent"`
}

// writer is the goroutine that owns the directory. Only it removes items from the index, or changes where they are stored.
type writer struct {
	*Store
	segments map[uint32]int64 // the size of each file
	current  uint32           // the segment that grows; no earlier run has written to it, so its end is not torn
	// upkeepAt and upkeepFor are the time and the limits of the last upkeep.
	upkeepAt  time.Time
	upkeepFor time.Duration
	// untidy means that segments have deleted entries.
	untidy bool
}

func segmentPath(dir string, number uint32) string {
	return filepath.Join(dir, fmt.Sprintf("%010d%s", number, segmentSuffix))
}

// Run loads a directory, and writes the entries there until the context ends. It may be called once.
func (s *Store) Run(ctx context.Context, dir string) {
	s.dir = dir
	w := &writer{Store: s, segments: map[uint32]int64{}}
	for w.report(w.load) != nil {
		if !pause(ctx, retryPause) {
			return
		}
	}
	upkeep := time.NewTicker(upkeepEvery)
	defer upkeep.Stop()
	for ctx.Err() == nil {
		if w.report(w.pass) != nil {
			pause(ctx, retryPause)
			continue
		}
		pause(ctx, writePause)
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-upkeep.C:
		}
	}
	_ = w.report(func() error { return cmp.Or(w.flush(), w.saveState()) })
}

// pause reports false if the context has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// report runs I/O, and keeps its result for writeFault.
func (w *writer) report(work func() error) error {
	w.noteProgress()
	err := work()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fault, w.busySince = err, time.Time{}
	return err
}

// noteProgress tells long work from a disk that hangs.
func (w *writer) noteProgress() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busySince = time.Now()
}

func (w *writer) load() error {
	files, err := os.ReadDir(w.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var saved savedState
	text, _ := os.ReadFile(filepath.Join(w.dir, stateFile))
	if json.Unmarshal(text, &saved) != nil {
		saved = savedState{}
	}
	loaded, size := newIndex(), int64(0)
	for _, file := range files {
		digits, isSegment := strings.CutSuffix(file.Name(), segmentSuffix)
		number, err := strconv.ParseUint(digits, 10, 31)
		if !isSegment || err != nil || number == 0 {
			continue
		}
		w.current = max(w.current, uint32(number))
		data, err := os.ReadFile(segmentPath(w.dir, uint32(number)))
		if err != nil { // the file is left alone, and its entries are copied from the other nodes
			continue
		}
		w.segments[uint32(number)] = int64(len(data))
		eachFrame(data, func(e *apipb.RecordEntry, born int64, offset, length int) {
			if it := loaded.add(e, born, length); it != nil {
				it.segment, it.offset = uint32(number), uint32(offset)
				size += int64(length)
				saved.RunningTime = max(saved.RunningTime, born)
			}
		})
		w.noteProgress()
	}
	loaded.sortNew()
	w.current++
	w.untidy = true

	w.mu.Lock()
	defer w.mu.Unlock()
	w.index, w.size, w.writtenTo = loaded, size, loaded.arrivals
	w.runningAt, w.loadedAt = saved.RunningTime, time.Now()
	w.sent.addAll(saved.Sent)
	for _, e := range w.early {
		w.appendLocked(e)
	}
	w.early = nil
	close(w.ready)
	return nil
}

// pass does all that is due. It deletes even if it cannot write, because that may free the space that is missing.
func (w *writer) pass() error {
	w.mu.Lock()
	limits, sentDirty := w.limits, w.sentDirty
	tooLarge := limits.MaxSize > 0 && w.size > limits.MaxSize
	w.mu.Unlock()
	upkeep := time.Since(w.upkeepAt) >= upkeepEvery || limits.Keep != w.upkeepFor
	if upkeep || tooLarge {
		w.trim(limits)
		w.upkeepAt, w.upkeepFor = time.Now(), limits.Keep
	}
	err := cmp.Or(w.flush(), w.tidy())
	if upkeep || sentDirty {
		err = cmp.Or(err, w.saveState())
	}
	w.forgetDropped(err == nil)
	return err
}

// forgetDropped frees the index of the entries for which there was no memory. When the disk works again, the store forgets that it has
// seen them, and begins a new run, so that it copies them from the other nodes.
func (w *writer) forgetDropped(diskWorks bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.dropped {
		return
	}
	w.dropDeleted()
	if diskWorks {
		w.seen, w.run, w.dropped = idSet{}, rand.Uint64(), false
		for i := range w.items {
			it := &w.items[i]
			w.seen.add(it.Origin, span{it.sequence, it.sequence})
		}
	}
}

func (w *writer) saveState() error {
	w.mu.Lock()
	saved := savedState{RunningTime: w.runningTime(), Sent: w.sent.ranges()}
	w.sentDirty = false
	w.mu.Unlock()
	text, err := json.Marshal(saved)
	if err == nil {
		err = w.disk.replace(filepath.Join(w.dir, stateFile), text)
	}
	if err != nil {
		w.mu.Lock()
		w.sentDirty = true
		w.mu.Unlock()
	}
	return err
}

// flush writes the entries that were in memory when it began.
func (w *writer) flush() error {
	w.mu.Lock()
	until := w.arrivals
	w.mu.Unlock()
	for {
		var frames []byte
		var which []int
		w.mu.Lock()
		for i := w.after(w.writtenTo); i < len(w.items) && w.items[i].arrival <= until && len(frames) < maxSegment; i++ {
			if it := &w.items[i]; !it.deleted {
				frames, which = append(frames, w.unwritten[it.arrival]...), append(which, i)
			}
		}
		w.mu.Unlock()
		if len(which) == 0 {
			return nil
		}
		if err := w.write(frames, which); err != nil {
			return err
		}
	}
}

// write appends the frames of items to the current segment, and notes that they are stored there. After a failure the next write goes
// to the same place.
func (w *writer) write(frames []byte, which []int) error {
	if w.segments[w.current] >= maxSegment {
		w.current++
	}
	offset := w.segments[w.current]
	if err := w.disk.writeAt(segmentPath(w.dir, w.current), frames, offset); err != nil {
		return err
	}
	w.segments[w.current] += int64(len(frames))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busySince = time.Now()
	for _, i := range which {
		it := &w.items[i]
		it.segment, it.offset = w.current, uint32(offset)
		offset += int64(it.size)
		w.writtenTo = max(w.writtenTo, it.arrival)
		w.unwrittenSize -= len(w.unwritten[it.arrival])
		delete(w.unwritten, it.arrival)
	}
	return nil
}
