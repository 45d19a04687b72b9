package volume

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// backwards is a Parallel that runs its calls in the reverse order.
func backwards(n int, do func(int) error) error {
	for i := n - 1; i >= 0; i-- {
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

// contents returns all items of a volume.
func contents(v *Volume) (all []byte) {
	v.tree.scan("", func(key, val []byte) bool {
		all = putBytes(putBytes(all, key), val)
		return true
	})
	return all
}

// backgroundWriter changes a volume like a coordinator, whose checkpoints overlap with later records.
type backgroundWriter struct {
	v        *Volume
	rnd      *rand.Rand
	snapshot *Snapshot
	// durable and attempted are the contents after the last record that was written, and that was begun.
	durable, attempted []byte
	overlaps, fulls    int
}

// change sets or deletes a range of items, so that leaves split and join. Values are large to fill the journal.
func (w *backgroundWriter) change() {
	first, remove := w.rnd.Uint64N(400), w.rnd.IntN(4) == 0
	for n := range w.rnd.Uint64N(30) + 1 {
		k := key(prefixResult, 1, first+n)
		if remove {
			w.v.del(k)
		} else {
			w.v.put(k, slices.Repeat([]byte{byte(w.rnd.Uint32())}, 3000))
		}
	}
}

func (w *backgroundWriter) step() (err error) {
	w.change()
	w.attempted = contents(w.v)
	if full := w.v.JournalFull(); w.snapshot != nil && (full || w.rnd.IntN(12) == 0) {
		if full {
			w.fulls++
		}
		if err := w.v.WriteCheckpoint(background, w.snapshot); err != nil {
			return err
		}
		w.v.EndCheckpoint(w.snapshot)
		w.snapshot = nil
	}
	if w.v.JournalFull() { // after a takeover
		if err = w.v.Checkpoint(background); err == nil {
			w.durable = w.attempted
		}
		return err
	}
	b := w.v.Take()
	if w.snapshot != nil {
		w.overlaps++
	} else if w.v.NeedCheckpoint() {
		if w.snapshot, err = w.v.BeginCheckpoint(); err != nil {
			return err
		}
	}
	if err := w.v.Write(background, b); err != nil {
		return err
	}
	w.v.Done(b)
	w.durable = w.attempted
	return nil
}

// TestCrashWhileCheckpointsOverlap cuts the power, with torn and reordered writes, during takeovers and while
// records are written between the beginning and the end of a checkpoint.
func TestCrashWhileCheckpointsOverlap(t *testing.T) {
	mem := dirtyMemory(t)
	formatted(t, mem)
	dev := disk.NewCrashing(mem, 1)
	w := &backgroundWriter{rnd: rand.New(rand.NewPCG(1, 4))}
	for epoch := range uint64(30) {
		v, err := TakeOver(background, &fuse{Device: dev, left: w.rnd.IntN(8 << (epoch % 6))}, epoch+1, backwards)
		w.v, w.snapshot = v, nil
		if err == nil {
			w.durable = contents(v)
		}
		for err == nil {
			err = w.step()
		}
		if !errors.Is(err, errPower) {
			t.Fatalf("epoch %d ended with %v, want the injected power loss", epoch, err)
		}
		if dev, err = dev.Crash(background); err != nil {
			t.Fatal(err)
		}
		after, err := Inspect(background, dev)
		if err != nil {
			t.Fatalf("epoch %d: after the crash: %v", epoch, err)
		}
		if got := contents(after); w.durable != nil && !slices.Equal(got, w.durable) && !slices.Equal(got, w.attempted) {
			t.Fatalf("epoch %d: the volume has neither the items of the last durable record nor those of the next", epoch)
		}
	}
	if w.overlaps < 50 || w.fulls == 0 {
		t.Errorf("%d records overlapped with a checkpoint and filled the journal %d times, want at least 50 and 1", w.overlaps, w.fulls)
	}
}

// TestTakeOverSupersedes checks that a takeover records its epoch, although it writes no checkpoint.
func TestTakeOverSupersedes(t *testing.T) {
	mem := disk.NewMemory(MinSize, 512)
	formatted(t, mem)
	if _, err := TakeOver(background, mem, 5, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := TakeOver(background, mem, 4, nil); !errors.Is(err, ErrSuperseded) {
		t.Errorf("TakeOver with epoch 4 after epoch 5 = %v, want ErrSuperseded", err)
	}
}

// TestCheckpointInProgressTakesNoSpaceFromFiles checks that a checkpoint's new blocks count against the
// reserve for metadata. Otherwise a nearly full volume would pause VMs whenever one is written.
func TestCheckpointInProgressTakesNoSpaceFromFiles(t *testing.T) {
	v, file := scatteredFile(t, 3000)
	if err := v.Checkpoint(background); err != nil {
		t.Fatal(err)
	}
	for _, l := range v.tree.leaves {
		l.dirty = true
	}
	before := v.Usage()
	if _, err := v.BeginCheckpoint(); err != nil {
		t.Fatal(err)
	}
	if during := v.Usage(); during != before {
		t.Errorf("Usage during a checkpoint = %+v, want %+v as before", during, before)
	}
	if _, err := v.Allocate(file, 1<<20, 1<<20+Blocks(before.Free), false); err != nil {
		t.Errorf("Allocate of all free space during a checkpoint = %v, want nil", err)
	}
}

// scatteredFile returns a volume with a file of which every second block is written.
func scatteredFile(t *testing.T, extents uint64) (*Volume, uint64) {
	t.Helper()
	mem := disk.NewMemory(1<<30, 4096)
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	i, err := v.Create(RootIno, "file", New{Mode: syscall.S_IFREG | 0o600}, 1)
	for n := uint64(0); n < extents && err == nil; n++ {
		var es []Extent
		if _, err = v.Allocate(i.Ino, 2*n, 2*n+1, false); err == nil {
			es, err = v.Map(i.Ino, 2*n, 2*n+1)
		}
		if err == nil {
			_, err = v.Commit(i.Ino, es, int64(2*n+1)*BlockSize, 1)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return v, i.Ino
}

// TestPunchOfManyExtentsEnds clears a range with more extents than one operation may change.
func TestPunchOfManyExtentsEnds(t *testing.T) {
	const extents = 2*stepExtents + 10
	for _, keep := range []bool{true, false} {
		t.Run(fmt.Sprint("keep=", keep), func(t *testing.T) {
			v, file := scatteredFile(t, extents)
			for steps, done := 0, false; !done; steps++ {
				var err error
				if _, done, err = v.Punch(file, 1, 2*extents-2, keep, 2); err != nil || steps == 3 {
					t.Fatalf("step %d of Punch = %v, want it done after 3 steps", steps+1, err)
				}
			}
			left := v.overlapping(file, 0, maxFileBlocks)
			if want := map[bool]int{true: extents, false: 2}[keep]; len(left) != want {
				t.Errorf("the file has %d extents, want %d", len(left), want)
			}
			if written := slices.DeleteFunc(left, func(e Extent) bool { return !e.Written }); len(written) != 2 {
				t.Errorf("%d extents are still written, want the first and the last", len(written))
			}
			if err := v.Sync(background); err != nil {
				t.Fatal(err)
			}
			checkClean(t, v)
		})
	}
}
