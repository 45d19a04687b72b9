package volume

import (
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// sparseFile returns a new volume with a sparse file of the given number of blocks.
func sparseFile(t *testing.T, blocks int64) (*Volume, uint64) {
	t.Helper()
	dev := disk.NewMemory(1<<30, 512).Nexus("node")
	if _, err := Format(t.Context(), dev, FormatOptions{UUID: UUID{7}, Name: "Volume1", Cluster: "c", Now: 1}); err != nil {
		t.Fatal(err)
	}
	v, err := Open(t.Context(), dev, 1)
	if err != nil {
		t.Fatal(err)
	}
	i := Inode{Ino: v.newIno(), Mode: 0o100644, Nlink: 1, Size: blocks * BlockSize}
	v.putInode(i)
	return v, i.Ino
}

func TestChunkWrittenInAnyOrderIsOneExtent(t *testing.T) {
	const chunks = 64
	v, ino := sparseFile(t, chunks*chunk)
	for _, n := range rand.New(rand.NewPCG(1, 2)).Perm(chunks * chunk) {
		if _, err := v.Allocate(ino, uint64(n), uint64(n+1), true); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(v.overlapping(ino, 0, chunks*chunk)); got > 2*chunks {
		t.Errorf("%d chunks have %d extents, want about one each", chunks, got)
	}
}

func TestScatteredWritesFillTheWholeVolume(t *testing.T) {
	v, ino := sparseFile(t, 1<<24)
	var err error
	for n := uint64(0); err == nil; n++ {
		_, err = v.Allocate(ino, n*(2*chunk+1), n*(2*chunk+1)+1, true)
	}
	if free := v.Usage().Free; !errors.Is(err, syscall.ENOSPC) || free != 0 {
		t.Errorf("the writes ended with %v and %d free bytes, want a full volume", err, free)
	}
}

func TestManyExtentsAreReservedAndFreedCompletely(t *testing.T) {
	const count = 2*stepExtents + 1
	for _, reserve := range []bool{false, true} {
		v, ino := sparseFile(t, 0)
		for n := range uint64(count) {
			if _, err := v.Allocate(ino, 2*n, 2*n+1, true); err != nil {
				t.Fatal(err)
			}
		}
		want := uint64(0)
		if reserve {
			want = 2 * count
			if _, err := v.Allocate(ino, 0, want, false); err != nil {
				t.Fatal(err)
			}
		}
		for rest, err := (Provisional{To: 2 * count}), error(nil); rest.From < rest.To; {
			if rest, err = v.FreeProvisional(ino, rest); err != nil {
				t.Fatal(err)
			}
		}
		if i, err := v.Stat(ino); err != nil || i.Blocks != want || len(v.Provisionals()) > 0 {
			t.Errorf("reserved %v: the file has %d blocks (%v), want %d; provisional: %v", reserve, i.Blocks, err, want, v.Provisionals())
		}
	}
}
