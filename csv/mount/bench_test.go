package mount_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// BenchmarkMount reads and writes a 64 MiB file with direct I/O on an in-memory LUN, so that it measures only
// FUSE and the client. `make bench` measures the rest.
func BenchmarkMount(b *testing.B) {
	for _, depth := range []int{1, 32} {
		for _, size := range []int{4 << 10, 1 << 20} {
			for _, write := range []bool{false, true} {
				b.Run(fmt.Sprintf("write=%v/size=%d/depth=%d", write, size, depth), func(b *testing.B) {
					benchMount(b, depth, size, write)
				})
			}
		}
	}
}

// benchSize is the size of the benchmark file, in bytes.
const benchSize = 64 << 20

func benchMount(b *testing.B, depth, size int, write bool) {
	r := newRig(b, memoryLUN(256<<20))
	n := r.mount(1)
	fd, err := unix.Open(filepath.Join(n.dir, "disk"), unix.O_RDWR|unix.O_CREAT|unix.O_DIRECT|unix.O_CLOEXEC, 0o600)
	if err != nil {
		b.Fatal(err)
	}
	defer unix.Close(fd)
	p := aligned(1 << 20)
	for at := int64(0); at < benchSize; at += int64(len(p)) {
		if _, err := unix.Pwrite(fd, p, at); err != nil {
			b.Fatal(err)
		}
	}
	b.SetBytes(int64(size))
	b.ResetTimer()
	var left atomic.Int64
	left.Store(int64(b.N))
	var wg sync.WaitGroup
	for range depth {
		wg.Go(func() {
			p := aligned(size)
			for left.Add(-1) >= 0 {
				at, err := rand.Int64N(benchSize/int64(size))*int64(size), error(nil)
				if write {
					_, err = unix.Pwrite(fd, p, at)
				} else {
					_, err = unix.Pread(fd, p, at)
				}
				if err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	b.StopTimer()
}

// aligned returns a buffer that is aligned for direct I/O.
func aligned(n int) []byte {
	const page = 4096
	b := make([]byte, n+page)
	skip := (page - int(uintptr(unsafe.Pointer(&b[0]))%page)) % page
	return b[skip : skip+n]
}

// BenchmarkList lists directories of two sizes on a node with a cold cache, with and without attributes. The
// cost per file should not depend on the directory size.
func BenchmarkList(b *testing.B) {
	for _, files := range []int{5000, 50000} {
		r := newRig(b, memoryLUN(1<<30))
		createFiles(b, r.client(1), files)
		n := r.mount(2)
		for _, attributes := range []bool{false, true} {
			b.Run(fmt.Sprintf("files=%d/attributes=%v", files, attributes), func(b *testing.B) {
				for range b.N {
					if got := list(b, n.dir, attributes); got != files {
						b.Fatalf("listed %d files, want %d", got, files)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*files), "ns/file")
			})
		}
	}
}

// list reads a directory as ls(1) does: it stats the entries of each batch before it reads the next batch.
func list(t testing.TB, dir string, attributes bool) (files int) {
	t.Helper()
	d, err := os.Open(dir)
	must(t, err)
	defer d.Close()
	for {
		names, err := d.Readdirnames(500)
		if errors.Is(err, io.EOF) {
			return files
		}
		must(t, err)
		files += len(names)
		for _, name := range names {
			var st unix.Stat_t
			if attributes {
				must(t, unix.Lstat(filepath.Join(dir, name), &st))
			}
		}
	}
}
