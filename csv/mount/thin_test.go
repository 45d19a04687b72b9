package mount_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"quorate/csv/csvpb"
	"quorate/csv/volume"
	"quorate/test/kit/wait"
)

// openSparse creates and opens a sparse file of the given size.
func openSparse(t *testing.T, n *node, name string, size int64) uint64 {
	t.Helper()
	i, err := n.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte(name), Mode: regular})
	must(t, err)
	_, err = n.SetAttr(&csvpb.SetAttr{Ino: i.Ino, Size: &size})
	must(t, err)
	return i.Ino
}

// TestSpaceWithinAFileIsReturned writes as cp does for a thin disk: islands of data, each past the current
// end of the file.
func TestSpaceWithinAFileIsReturned(t *testing.T) {
	islands, data := []int64{1 * mib, 130 * mib, 260 * mib, 390 * mib}, bytes.Repeat([]byte("data"), 32<<10)
	for name, end := range map[string]func(*rig, *node, uint64){
		"closed":      func(_ *rig, n *node, ino uint64) { must(t, n.Release(ino)) },
		"writer lost": func(r *rig, n *node, _ uint64) { n.Abort(); r.coord.Evict(1) },
		"writer and coordinator lost": func(r *rig, n *node, _ uint64) {
			n.Abort()
			r.coord.Abandon()
			r.coordinate(1)
		},
		"coordinator moved": func(r *rig, n *node, ino uint64) {
			must(t, r.coord.Relinquish(background))
			r.coordinate()
			must(t, n.Release(ino))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, memoryLUN(256*mib))
			n := r.client(1)
			ino := openSparse(t, n, "copy", 0)
			for _, island := range islands {
				for at := island; at < island+2*mib; at += int64(len(data)) {
					must(t, n.Write(ino, data, at))
				}
			}
			must(t, n.Sync(ino, false))
			if got := blocksOn(t, n, ino); got > volume.Blocks(32*mib) {
				t.Errorf("8 MiB of data take %d blocks while the file is open, want at most 32 MiB", got)
			}
			end(r, n, ino)
			other := r.client(2)
			wait.For(t, "the other node sees the blocks", func() bool { return blocksOn(t, other, ino) == volume.Blocks(8*mib) })
			got := make([]byte, len(data))
			for _, island := range islands {
				_, err := other.Read(ino, got, island+2*mib-int64(len(data)))
				must(t, err)
				if !bytes.Equal(got, data) {
					t.Errorf("the end of the data at %d was lost", island)
				}
			}
		})
	}
}

// TestScatteredWritesTakeOneBlockEach checks that each scattered write allocates one block, even while the
// file is open, as a running VM's disk is.
func TestScatteredWritesTakeOneBlockEach(t *testing.T) {
	const writes = 200
	n := newRig(t, memoryLUN(256*mib)).client(1)
	ino, random := openSparse(t, n, "disk", 1<<30), rand.New(rand.NewPCG(1, 2))
	for _, at := range random.Perm(512)[:writes] {
		must(t, n.Write(ino, make([]byte, 4096), int64(at)*2*mib+random.Int64N(256)*4096))
	}
	must(t, n.Sync(ino, false))
	if got := blocksOn(t, n, ino); got != writes {
		t.Errorf("%d scattered writes of 4 KiB take %d blocks, want one each", writes, got)
	}
}

// TestReservedSpaceBetweenWritesStays checks that space reserved by fallocate is kept, even if it was first
// preallocated for a writer.
func TestReservedSpaceBetweenWritesStays(t *testing.T) {
	r := newRig(t, memoryLUN(256*mib))
	n := r.client(1)
	ino := openSparse(t, n, "disk", 0)
	for _, at := range []int64{0, mib, 2 * mib} {
		must(t, n.Write(ino, make([]byte, mib), at))
	}
	must(t, n.Allocate(ino, 0, 3*mib, mib))
	must(t, n.Allocate(ino, 0, 20*mib, 4*mib))
	for _, at := range []int64{40 * mib, 41 * mib} {
		must(t, n.Write(ino, make([]byte, mib), at))
	}
	must(t, n.Release(ino))
	other := r.client(2)
	wait.For(t, "the other node sees the blocks", func() bool { return blocksOn(t, other, ino) == volume.Blocks(10*mib) })
}

// TestHolesNeedNoRequests checks that once a node has mapped the start of a hole, it can cross or punch the
// hole without the coordinator.
func TestHolesNeedNoRequests(t *testing.T) {
	const size, punchHole = 1 << 40, 3
	r := newRig(t, memoryLUN(64*mib))
	writer, reader := r.client(1), r.client(2)
	ino := openSparse(t, writer, "disk", size)
	must(t, writer.Write(ino, []byte("data"), 0))
	must(t, writer.Sync(ino, false))
	must(t, reader.Open(ino))
	if at, err := reader.Seek(ino, 0, false); err != nil || at != volume.BlockSize {
		t.Fatalf("the first hole is at %d (%v), want %d", at, err, volume.BlockSize)
	}
	must(t, r.coord.Relinquish(background))
	defer r.coordinate()
	done := make(chan error, 1)
	go func() {
		_, err := reader.Seek(ino, volume.BlockSize, true)
		if errors.Is(err, syscall.ENXIO) {
			err = reader.Allocate(ino, punchHole, size/2, 16*mib)
		} else if err == nil {
			err = errors.New("it found data in the hole")
		}
		done <- err
	}()
	wait.For(t, "the call has returned", func() bool { return len(done) > 0 })
	must(t, <-done)
}
