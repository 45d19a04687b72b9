package fill

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/protection"
	"quorate/protection/export"
	"quorate/protection/store"
)

// fakeImages is a source whose reads call a function, and fail once it is closed.
type fakeImages struct {
	images
	onRead func(offset int64) error
	closed atomic.Bool
}

func (f *fakeImages) read(_ context.Context, _ string, offset, length int64) ([]byte, error) {
	if err := f.onRead(offset); err != nil {
		return nil, err
	}
	if f.closed.Load() {
		return nil, net.ErrClosed
	}
	return make([]byte, length), nil
}

func (f *fakeImages) close() { f.closed.Store(true) }

// guestDisk returns a disk of 1 GiB, of which nothing is copied yet.
func guestDisk(ctx context.Context, open func(context.Context) (images, error)) protection.Image {
	c := &copier{disks: []disk{{path: "d", name: "d", size: 1 << 30}}, source: &source{stall: Stall, open: open}}
	return c.images(ctx)[0]
}

func openFake(onRead func(offset int64) error) func(context.Context) (images, error) {
	return func(context.Context) (images, error) { return &fakeImages{onRead: onRead}, nil }
}

// readAtOnce makes 16 concurrent reads that are 1 MiB apart, and returns their errors.
func readAtOnce(d protection.Image, length int) []error {
	errs := make([]error, 16)
	var reads sync.WaitGroup
	for i := range errs {
		reads.Go(func() { _, errs[i] = d.Content.ReadAt(make([]byte, length), int64(i)<<20) })
	}
	reads.Wait()
	return errs
}

func TestGuestReadsAnyRangeThroughTheCache(t *testing.T) {
	r, random := newRig(t), rand.New(rand.NewPCG(1, 1))
	images := r.copier().images(t.Context())
	for range 300 {
		i, offset := random.IntN(2), random.Int64N(diskSize)
		got := make([]byte, min(1+random.Int64N(1<<random.IntN(22)), diskSize-offset))
		if n, err := images[i].Content.ReadAt(got, offset); n != len(got) || err != nil || !bytes.Equal(got, r.content[i][offset:][:n]) {
			t.Fatalf("reading %d bytes at %d of disk %d = %d, %v, or other data", len(got), offset, i, n, err)
		}
	}
}

func TestAdjacentReadsFetchABlockOnceAndTheCacheIsBounded(t *testing.T) {
	var fetches atomic.Int32
	d := guestDisk(t.Context(), openFake(func(int64) error { fetches.Add(1); return nil }))
	read := func(offset int64, length int) {
		if _, err := d.Content.ReadAt(make([]byte, length), offset); err != nil {
			t.Error(err)
		}
	}
	var reads sync.WaitGroup
	for sector := range int64(128) {
		reads.Go(func() { read(sector*512, 512) })
	}
	reads.Wait()
	if n := fetches.Load(); n != 1 {
		t.Errorf("the sectors of one block took %d reads of the source, want 1", n)
	}
	read(1<<20, 16<<20)
	fetches.Store(0)
	read(0, 512)
	if fetches.Load() != 1 {
		t.Error("the first block is still cached after 16 MiB of others")
	}
}

func TestDamagedBlockFailsNoOtherReadAndIsNotCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var repaired atomic.Bool
		d := guestDisk(t.Context(), openFake(func(offset int64) error {
			if offset == 0 && !repaired.Load() {
				<-time.After(time.Millisecond)
				return store.ErrDamaged
			}
			<-time.After(time.Second)
			return nil
		}))
		if errs := readAtOnce(d, 512); !errors.Is(errs[0], store.ErrDamaged) || errors.Join(errs[1:]...) != nil {
			t.Errorf("the reads return %v, want damage only for the first", errs)
		}
		repaired.Store(true)
		if err := errors.Join(readAtOnce(d, 512)...); err != nil {
			t.Errorf("after the repair, the reads return %v", err)
		}
	})
}

func TestReadsOfASourceThatHangsFailTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung := make(chan struct{})
		defer close(hung)
		for limit, open := range map[time.Duration]func(context.Context) (images, error){
			Stall:             openFake(func(int64) error { <-hung; return net.ErrClosed }),
			slowSteps * Stall: func(context.Context) (images, error) { <-hung; return nil, net.ErrClosed },
		} {
			began := time.Now()
			for i, err := range readAtOnce(guestDisk(t.Context(), open), 1<<20) {
				if err == nil {
					t.Errorf("read %d has succeeded", i)
				}
			}
			if took := time.Since(began); took != limit {
				t.Errorf("the last read failed after %v, want %v", took, limit)
			}
		}
	})
}

func TestSlowSourceIsNotConsideredUnreachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := guestDisk(t.Context(), openFake(func(int64) error { <-time.After(Stall / 2); return nil }))
		if err := errors.Join(readAtOnce(d, 1<<20)...); err != nil {
			t.Errorf("reads that waited for each other return %v", err)
		}
	})
}

// BenchmarkGuestReads lets QEMU read 4 KiB at a time from a source that takes 5 ms for each read.
func BenchmarkGuestReads(b *testing.B) {
	for _, c := range []struct{ name, depth, stride string }{
		{"scattered/depth=1", "1", "1M"}, {"scattered/depth=16", "16", "1M"}, {"adjacent/depth=1", "1", "4k"},
	} {
		b.Run(c.name, func(b *testing.B) {
			socket := filepath.Join(b.TempDir(), "s")
			l, err := net.Listen("unix", socket)
			if err != nil {
				b.Fatal(err)
			}
			d := guestDisk(b.Context(), openFake(func(int64) error { <-time.After(5 * time.Millisecond); return nil }))
			go func() { _ = export.ServeNBD(b.Context(), l, []protection.Image{d}) }()
			out, err := exec.Command("qemu-img", "bench", "-f", "raw", "-s", "4k", "-d", c.depth, "-S", c.stride, "-c", strconv.Itoa(b.N),
				"nbd+unix:///d?socket="+socket).CombinedOutput()
			if err != nil {
				b.Fatalf("qemu-img bench: %v: %s", err, out)
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "reads/s")
		})
	}
}
