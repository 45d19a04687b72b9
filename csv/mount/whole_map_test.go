package mount_test

import (
	"bytes"
	"context"
	"testing"

	"quorate/csv/csvpb"
	"quorate/host/disk"
	"quorate/test/kit/wait"
)

// immediate is a disk.Starter whose transfers end before Start returns.
type immediate struct{ disk.Device }

func (d immediate) Start(ctx context.Context, t disk.Transfer, done func(error)) bool {
	done(t.Do(ctx, d.Device))
	return true
}

// TestOverwriteNeedsNoCoordinator checks that a node can overwrite parts of an open file that it has never touched, as a VM does after
// its start or migration.
func TestOverwriteNeedsNoCoordinator(t *testing.T) {
	open := memoryLUN(8 * small)
	g := &growing{rig: newRig(t, func(node string) disk.Device { return immediate{open(node)} })}
	g.a, g.b = g.client(1), g.client(2)
	file, err := g.a.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("disk"), Mode: regular})
	must(t, err)
	offsets := []int64{0, 100 * mib, 300 * mib, 1 << 40}
	for _, off := range offsets {
		must(t, g.a.Write(file.Ino, bytes.Repeat([]byte{1}, 4096), off))
	}
	must(t, g.a.Release(file.Ino))

	must(t, g.b.Open(file.Ino))
	got := make([]byte, 4096)
	_, err = g.b.Read(file.Ino, got, offsets[1])
	must(t, err)
	wait.For(t, "a read of the last block needs no request", func() bool {
		return g.b.Start(file.Ino, disk.Transfer{Data: got, Offset: offsets[3]}, func(error) {})
	})
	g.stopCoordinator()
	want := bytes.Repeat([]byte{2}, 4096)
	for _, off := range offsets {
		must(t, g.b.Write(file.Ino, want, off))
	}
	must(t, g.b.Sync(file.Ino, true))
	g.coordinate()
	for _, off := range offsets {
		if _, err := g.a.Read(file.Ino, got, off); err != nil || !bytes.Equal(got, want) {
			t.Errorf("the block at %d begins with %d (error %v), want 2", off, got[0], err)
		}
	}
}
