package lun

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"quorate/host/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestAnyRange checks that a write at any offset and of any length reads back, and changes no neighboring
// bytes.
func TestAnyRange(t *testing.T) {
	const size, block = 64 << 10, 4096
	f := New(disk.NewMemory(size, block))
	want := make([]byte, size)
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		off := r.Int64N(size)
		p := make([]byte, r.Int64N(min(size-off, 3*block))+1)
		for i := range p {
			p[i] = byte(r.Uint32())
		}
		must(t, f.Write(fileIno, p, off))
		copy(want[off:], p)
		off = r.Int64N(size)
		got := make([]byte, r.Int64N(3*block)+1)
		n, err := f.Read(fileIno, got, off)
		must(t, err)
		if n != min(len(got), int(size-off)) || !bytes.Equal(got[:n], want[off:off+int64(n)]) {
			t.Fatalf("Read of %d bytes at %d returned %d bytes, want %d bytes that match the written data",
				len(got), off, n, min(len(got), int(size-off)))
		}
	}
	if err := f.Write(fileIno, []byte("x"), size); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("Write beyond the end = %v, want ENOSPC", err)
	}
}

// TestPartsOfOneBlock checks that concurrent writes to different parts of one block do not undo each other.
func TestPartsOfOneBlock(t *testing.T) {
	const parts = 8
	f := New(disk.NewMemory(4096, 4096))
	var work sync.WaitGroup
	for n := range parts {
		work.Go(func() {
			for range 200 {
				if err := f.Write(fileIno, []byte{byte(n + 1)}, int64(n)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()
	got := make([]byte, parts)
	_, err := f.Read(fileIno, got, 0)
	must(t, err)
	if !bytes.Equal(got, []byte{1, 2, 3, 4, 5, 6, 7, 8}) {
		t.Errorf("Read after the concurrent writes = %v, want the bytes 1 to 8", got)
	}
}

// TestIOWaitsForLostPath checks that an I/O blocks while the path is lost, and fails after Abort. An I/O that
// the LUN rejects fails immediately.
func TestIOWaitsForLostPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fault atomic.Pointer[error]
		set := func(err error) { fault.Store(&err) }
		set(disk.ErrPathLost)
		f := New(disk.NewFaulty(disk.NewMemory(1<<20, 512), func(disk.Op) error { return *fault.Load() }))
		wrote := make(chan error, 1)
		write := func() { wrote <- f.Write(fileIno, make([]byte, 512), 0) }
		go write()
		time.Sleep(time.Minute)
		select {
		case err := <-wrote:
			t.Fatalf("Write without a path returned %v, want it to block", err)
		default:
		}
		set(nil)
		must(t, <-wrote)
		set(&disk.SenseError{Key: 3, ASC: 0x11})
		if _, err := f.Read(fileIno, make([]byte, 512), 0); !errors.Is(err, syscall.EIO) {
			t.Errorf("Read of an unreadable block = %v, want EIO", err)
		}
		set(disk.ErrPathLost)
		go write()
		time.Sleep(time.Second)
		f.Abort()
		if err := <-wrote; !errors.Is(err, syscall.EIO) {
			t.Errorf("blocked Write after Abort = %v, want EIO", err)
		}
		if err := f.Sync(fileIno, false); !errors.Is(err, syscall.EIO) {
			t.Errorf("Sync after Abort = %v, want EIO", err)
		}
	})
}

// TestGrown checks that the file has the size of the LUN, also after the LUN has grown.
func TestGrown(t *testing.T) {
	m := disk.NewMemory(1<<20, 512)
	f := New(m)
	for _, size := range []int64{1 << 20, 3 << 20} {
		m.Resize(size)
		i, err := f.Lookup(rootIno, Name)
		must(t, err)
		if i.Size != size {
			t.Errorf("file size = %d, want the LUN's size %d", i.Size, size)
		}
	}
	must(t, f.Write(fileIno, []byte("x"), 3<<20-1))
	must(t, f.dev.Flush(context.Background()))
}
