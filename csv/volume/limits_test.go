package volume

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"quorate/host/disk"
)

// sparse is a device of the maximum volume size. Unwritten blocks read as zeros.
type sparse struct{ blocks map[int64][]byte }

const sparseBlock = 4096

func (s *sparse) Info() disk.Info {
	return disk.Info{URL: "sparse", Size: MaxSize, BlockSize: sparseBlock}
}

func (s *sparse) ReadAt(_ context.Context, p []byte, off int64) error {
	clear(p)
	for at := 0; at < len(p); at += sparseBlock {
		copy(p[at:], s.blocks[off+int64(at)])
	}
	return nil
}

func (s *sparse) WriteAt(_ context.Context, p []byte, off int64) error {
	for at := 0; at < len(p); at += sparseBlock {
		s.blocks[off+int64(at)] = append([]byte(nil), p[at:at+sparseBlock]...)
	}
	return nil
}

func (s *sparse) Flush(context.Context) error { return nil }
func (s *sparse) Close() error                { return nil }

var limitFiles = flag.Int("files", 50_000, "how many files TestLimits makes; a million takes a minute")

// longestFile creates a file of the maximum size, with only its last block allocated.
func longestFile(t *testing.T, v *Volume, last uint64) Inode {
	t.Helper()
	long, err := v.Create(RootIno, "long", New{Mode: syscall.S_IFREG | 0o600}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.Allocate(long.Ino, last, last+1, false); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Grow(long.Ino, MaxFileSize, 1); err != nil {
		t.Fatal(err)
	}
	if _, err := v.Grow(long.Ino, MaxFileSize+1, 1); err == nil {
		t.Error("Grow beyond MaxFileSize succeeded, want an error")
	}
	return long
}

// makeFiles makes empty files, in directories of ten thousand.
func makeFiles(t *testing.T, v *Volume, files int) {
	t.Helper()
	const perDir = 10_000
	for d := range files / perDir {
		dir, err := v.Create(RootIno, fmt.Sprint("d", d), New{Mode: syscall.S_IFDIR | 0o700}, 1)
		if err != nil {
			t.Fatal(err)
		}
		for f := range perDir {
			if _, err := v.Create(dir.Ino, fmt.Sprint("f", f), New{Mode: syscall.S_IFREG | 0o600}, 1); err != nil {
				t.Fatal(err)
			}
			if f%1000 == 999 {
				writeOut(t, v)
			}
		}
	}
}

func writeOut(t *testing.T, v *Volume) {
	t.Helper()
	if err := v.Sync(background); err != nil {
		t.Fatal(err)
	}
	if v.NeedCheckpoint() {
		if err := v.Checkpoint(background); err != nil {
			t.Fatal(err)
		}
	}
}

// TestLimits makes the largest volume with the longest file and many others, closes it, opens
// it again and checks it.
func TestLimits(t *testing.T) {
	files := *limitFiles
	dev := &sparse{map[int64][]byte{}}
	formatted(t, dev)
	v, err := Open(background, dev, 1)
	if err != nil {
		t.Fatal(err)
	}
	last := uint64(MaxFileSize/BlockSize) - 1
	long := longestFile(t, v, last)
	begin := time.Now()
	makeFiles(t, v, files)
	made := time.Since(begin)
	if err := v.Close(background); err != nil {
		t.Fatal(err)
	}
	v = nil
	runtime.GC()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	begin = time.Now()
	if v, err = Open(background, dev, 2); err != nil {
		t.Fatal(err)
	}
	opened := time.Since(begin)
	runtime.GC()
	runtime.ReadMemStats(&after)
	found, err := v.Check(background, false)
	if err != nil || len(found.Findings) > 0 {
		t.Fatalf("Check = %v, %v; want no findings", found.Findings, err)
	}
	if i, err := v.Lookup(RootIno, "long"); err != nil || i.Size != MaxFileSize {
		t.Errorf("Lookup of the longest file = %+v, %v; want the maximum file size", i, err)
	}
	if es, err := v.Map(long.Ino, last, last+1); err != nil || len(es) != 1 || es[0].Hole() {
		t.Errorf("Map of the longest file's last block = %v, %v; want one allocated extent", es, err)
	}
	t.Logf("%d files made in %v, opened again in %v, and %d MiB of memory", files, made, opened, (after.HeapAlloc-before.HeapAlloc)>>20)
}
