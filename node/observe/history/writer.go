package history

import (
	"cmp"
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"quorate/cluster/rules/series"
)

const (
	// retryEvery is how often the writer repeats a failed write, and looks for periods that have ended.
	retryEvery = time.Minute
	// condenseAfter is how long after the end of a period its last frames are expected from the other nodes.
	condenseAfter = 2 * time.Minute
)

// Run reads the indexes, and then writes, condenses and deletes frames until the context ends. It waits for a disk that hangs.
func (s *Store) Run(ctx context.Context) {
	s.load()
	for {
		s.maintain(ctx, time.Now())
		select {
		case <-ctx.Done():
			s.flush()
			return
		case <-s.wake:
		case <-time.After(retryEvery):
		}
	}
}

func (s *Store) maintain(ctx context.Context, now time.Time) {
	s.trim(now)
	if !s.flush() {
		return
	}
	for _, p := range s.duePeriods(now) {
		if ctx.Err() != nil {
			return
		}
		s.condense(p)
		if !s.flush() {
			return
		}
	}
	s.trim(now)
}

// load reads the indexes. What cannot be read is missing, and is copied from the other nodes.
func (s *Store) load() {
	defer close(s.loaded)
	files, _ := os.ReadDir(s.dir)
	for _, file := range files {
		name, isData := strings.CutSuffix(file.Name(), dataSuffix)
		id, valid := parseFileName(name)
		info, err := file.Info()
		if !isData || !valid || err != nil {
			continue
		}
		index, _ := os.ReadFile(s.pathOf(id, indexSuffix))
		s.mu.Lock()
		seg := s.segmentLocked(id)
		seg.dataSize, seg.indexSize = info.Size(), int64(len(index)-len(index)%entrySize)
		s.size += seg.dataSize + seg.indexSize
		// The latest of equal frames is preferred: it may have replaced one that was damaged.
		for _, f := range slices.Backward(decodeIndex(id, index)) {
			if f.offset <= seg.dataSize-int64(f.size) && s.lacksLocked(f.period, f.node, f.minutes) {
				s.indexLocked(f)
			}
		}
		s.mu.Unlock()
	}
}

// flush writes the pending frames, and reports whether it succeeded.
func (s *Store) flush() bool {
	for {
		s.mu.Lock()
		if len(s.pending) == 0 {
			s.mu.Unlock()
			return true
		}
		f, frame := s.pending[0], s.pending[0].pending
		id := segmentOf(f.period)
		seg := s.segmentLocked(id)
		s.mu.Unlock()

		err := s.disk.writeAt(s.pathOf(id, dataSuffix), frame, seg.dataSize)
		if err == nil {
			err = s.disk.writeAt(s.pathOf(id, indexSuffix), encodeEntry(f, seg.dataSize), seg.indexSize)
		}

		s.mu.Lock()
		s.fault = err
		if err != nil {
			s.mu.Unlock()
			return false
		}
		f.offset = seg.dataSize
		seg.dataSize += int64(len(frame))
		seg.indexSize += entrySize
		s.size += int64(len(frame)) + entrySize
		if len(s.pending) > 0 && s.pending[0] == f { // else it was dropped during the write
			s.dequeueLocked()
		}
		s.mu.Unlock()
	}
}

// duePeriods returns the stale periods that have ended, the finest first.
func (s *Store) duePeriods(now time.Time) []series.Period {
	s.mu.Lock()
	defer s.mu.Unlock()
	due := slices.DeleteFunc(slices.Collect(maps.Keys(s.stale)), func(p series.Period) bool { return now.Before(p.End().Add(condenseAfter)) })
	slices.SortFunc(due, func(a, b series.Period) int {
		return cmp.Or(cmp.Compare(a.Tier, b.Tier), cmp.Compare(a.Number, b.Number))
	})
	return due
}

// condense makes the frames of a period from those of finer tiers. Until it has, a query may miss what they add.
func (s *Store) condense(p series.Period) {
	s.mu.Lock()
	cover := s.coverLocked(p)
	delete(s.stale, p)
	s.mu.Unlock()
	finer := map[uint64][]frameInfo{}
	for _, f := range cover {
		if f.period != p {
			finer[f.node] = append(finer[f.node], f)
		}
	}
	r := frameReader{store: s}
	defer r.close()
	for node, frames := range finer {
		var samples []series.Sample
		var minutes uint32
		for _, f := range frames {
			if more, intact := r.decode(samples, f, series.Key{}); intact {
				samples = more
				minutes += f.minutes
			}
		}
		s.addFrame(p, node, minutes, series.Encode(series.MeanOfEach(samples)))
	}
}

// trim deletes the segments that exceed the number of their tier, or the size of the store.
func (s *Store) trim(now time.Time) {
	for {
		s.mu.Lock()
		id, found := s.excessLocked(now)
		if found {
			s.removeLocked(id)
		}
		s.mu.Unlock()
		if !found {
			return
		}
		// The data file goes last, since load finds a segment by it, and then deletes it again.
		_ = os.Remove(s.pathOf(id, indexSuffix))
		_ = os.Remove(s.pathOf(id, dataSuffix))
	}
}

func (s *Store) removeLocked(id segmentID) {
	s.size -= s.segments[id].dataSize + s.segments[id].indexSize
	delete(s.segments, id)
	s.pending = slices.DeleteFunc(s.pending, func(f *frameInfo) bool {
		removed := segmentOf(f.period) == id
		if removed {
			s.pendingSize -= int(f.size)
		}
		return removed
	})
}

// maxSegments returns how many segments can be current at once.
func maxSegments(t series.Tier) int { return int((t.Keep()+maxAhead)/(segmentPeriods*t.Step())) + 2 }

// excessLocked returns the next segment to delete.
func (s *Store) excessLocked(now time.Time) (id segmentID, found bool) {
	ofTier := make([][]segmentID, len(series.Tiers))
	sizes := make([]int64, len(series.Tiers))
	for id, seg := range s.segments {
		ofTier[id.Tier] = append(ofTier[id.Tier], id)
		sizes[id.Tier] += seg.dataSize
	}
	for _, t := range series.Tiers {
		if len(ofTier[t]) > maxSegments(t) {
			return leastNeeded(ofTier[t], now), true
		}
	}
	if s.size <= s.maxSize {
		return id, false
	}
	return leastNeeded(ofTier[slices.Index(sizes, slices.Max(sizes))], now), true
}

// leastNeeded returns the oldest segment that is not current, or else the oldest one. So what a wrong clock has put into the future does
// not displace the present.
func leastNeeded(ids []segmentID, now time.Time) segmentID {
	slices.SortFunc(ids, func(a, b segmentID) int { return cmp.Compare(a.Number, b.Number) })
	return ids[max(0, slices.IndexFunc(ids, func(id segmentID) bool { return !id.isCurrent(now) }))]
}
