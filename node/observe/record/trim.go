package record

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"time"
)

// fairShare returns the largest size to which each of sizes can be cut so that their sum is at most total.
func fairShare(sizes []int64, total int64) int64 {
	sizes = slices.Sorted(slices.Values(sizes))
	for i, size := range sizes {
		if equal := total / int64(len(sizes)-i); size > equal {
			return equal
		}
		total -= size
	}
	return slices.Max(append(sizes, 0))
}

// trim deletes from the index the entries that are too old. If the rest is too large, it frees a tenth of the space, by deleting the
// oldest entries of those who take the most.
func (w *writer) trim(limits Limits) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before, oldest := w.size, w.runningTime()-int64(limits.Keep/time.Second)
	taken := make([]int64, len(w.users))
	for i := range w.items {
		it := &w.items[i]
		if limits.Keep > 0 && it.born < oldest {
			w.deleteLocked(it)
		}
		if !it.deleted {
			taken[it.share] += int64(it.size)
		}
	}
	if limits.MaxSize > 0 && w.size > limits.MaxSize {
		share, pinned := fairShare(taken, limits.MaxSize/10*9), map[Position]bool{}
		for _, name := range limits.VMs {
			pinned[w.named[name]] = true
		}
		for _, i := range w.sorted {
			it := &w.items[i]
			if taken[it.share] > share && !it.deleted && (!it.naming || !pinned[it.Position]) {
				taken[it.share] -= int64(it.size)
				w.deleteLocked(it)
			}
		}
	}
	if w.size != before {
		w.dropDeleted()
		w.untidy = true
	}
}

// tidy frees the space of deleted entries. It removes a segment after it has written the other entries of it again, so a crash leaves
// at most duplicates, which load skips.
func (w *writer) tidy() error {
	if !w.untidy {
		return nil
	}
	live, sizes := map[uint32][]int{}, map[uint32]int64{}
	w.mu.Lock()
	for i := range w.items {
		if it := &w.items[i]; it.segment != 0 {
			live[it.segment] = append(live[it.segment], i)
			sizes[it.segment] += int64(it.size)
		}
	}
	w.mu.Unlock()
	untidy := slices.DeleteFunc(slices.Sorted(maps.Keys(w.segments)), func(n uint32) bool { return sizes[n] == w.segments[n] && sizes[n] > 0 })
	if slices.Contains(untidy, w.current) {
		w.current++
	}
	// Empty segments come first: their removal needs no free space.
	slices.SortStableFunc(untidy, func(a, b uint32) int { return min(len(live[a]), 1) - min(len(live[b]), 1) })
	for _, number := range untidy {
		if err := w.moveOut(number, live[number]); err != nil {
			return err
		}
		if err := os.Remove(segmentPath(w.dir, number)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		delete(w.segments, number)
	}
	w.untidy = false
	return nil
}

// moveOut writes items of a segment to the current one.
func (w *writer) moveOut(segment uint32, which []int) error {
	if len(which) == 0 {
		return nil
	}
	data, err := os.ReadFile(segmentPath(w.dir, segment))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var frames []byte
	var found []int
	w.mu.Lock()
	for _, i := range which {
		it := &w.items[i]
		if end := int(it.offset + it.size); end <= len(data) {
			frames, found = append(frames, data[it.offset:end]...), append(found, i)
		} else { // somebody has removed or shortened the file
			w.deleteLocked(it)
			w.dropped = true
		}
	}
	w.mu.Unlock()
	if len(found) == 0 {
		return nil
	}
	return w.write(frames, found)
}
