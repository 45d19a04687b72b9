package mount_test

import (
	"fmt"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"quorate/csv/lun"
	"quorate/host/disk"
	"quorate/test/kit/wait"
)

// BenchmarkTrim measures how a VM's trim affects its own writes: their mean and worst latency while the rest
// of the disk is discarded in pieces of a given size.
func BenchmarkTrim(b *testing.B) {
	const size = 256 << 20
	r := newRig(b, memoryLUN(1<<30))
	n := r.mount(1)
	fd, err := unix.Open(filepath.Join(n.dir, "disk"), unix.O_RDWR|unix.O_CREAT|unix.O_DIRECT|unix.O_CLOEXEC, 0o600)
	must(b, err)
	defer unix.Close(fd)
	fill, p := aligned(1<<20), aligned(4096)
	// write writes to the first megabyte until done is signalled, and returns the mean and worst latency.
	write := func(done <-chan error) (mean, worst time.Duration) {
		began := time.Now()
		for i := int64(0); ; i++ {
			select {
			case err := <-done:
				must(b, err)
				return time.Since(began) / time.Duration(i+1), worst
			default:
			}
			at := time.Now()
			_, err := unix.Pwrite(fd, p, i%256*4096)
			must(b, err)
			worst = max(worst, time.Since(at))
		}
	}
	for _, piece := range []int64{1 << 20, 16 << 20, 128 << 20} {
		b.Run(fmt.Sprintf("piece=%dM", piece>>20), func(b *testing.B) {
			var slower, longest float64
			for range b.N {
				for at := int64(0); at < size; at += int64(len(fill)) {
					_, err := unix.Pwrite(fd, fill, at)
					must(b, err)
				}
				idle, trimmed := make(chan error), make(chan error)
				go func() { time.Sleep(100 * time.Millisecond); idle <- nil }()
				before, _ := write(idle)
				go func() {
					var err error
					for at := int64(1 << 20); at < size && err == nil; at += piece {
						err = unix.Fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, min(piece, size-at))
					}
					trimmed <- err
				}()
				during, worst := write(trimmed)
				slower += float64(during) / float64(before)
				longest = max(longest, float64(worst.Microseconds())/1000)
			}
			b.ReportMetric(slower/float64(b.N), "slower")
			b.ReportMetric(longest, "worst-ms")
		})
	}
}

// punched is a disk with slow hole punching.
type punched struct {
	*lun.File
	began atomic.Int64
}

func (p *punched) Allocate(uint64, uint32, int64, int64) error {
	p.began.Add(1)
	time.Sleep(200 * time.Millisecond) // simulated disk latency
	return nil
}

// TestNothingIsTrimmedAfterForce checks that no discard takes effect after Force returns, because the next
// node may then own the disk and write to the free space.
func TestNothingIsTrimmedAfterForce(t *testing.T) {
	d := &punched{File: lun.New(disk.NewMemory(512<<20, 512))}
	f := groupDisk(t, d)
	_, err := f.Check(background, false)
	must(t, err)
	wait.For(t, "the trim has begun", func() bool { return d.began.Load() != 0 })
	must(t, f.Force(background))
	before := d.began.Load()
	time.Sleep(time.Second)
	if after := d.began.Load() - before; after != 0 {
		t.Errorf("%d discards began after Force returned, want none", after)
	}
}
