package volume

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"quorate/host/disk"
)

// versionAt returns the version in a copy of the label, or 0 if the copy is damaged.
func versionAt(t *testing.T, dev disk.Device, at int64) uint32 {
	t.Helper()
	buf := make([]byte, metaAlign)
	if err := dev.ReadAt(background, buf, at); err != nil {
		t.Fatal(err)
	}
	if h, body, err := unseal(buf); err == nil && h.kind == kindLabel {
		return binary.LittleEndian.Uint32(body)
	}
	return 0
}

func TestFormatChoosesTheLowestVersion(t *testing.T) {
	for size, want := range map[int64]uint32{MaxSize + 4096: 1, MaxSize + BlockSize: 2, MaxLargeSize: 2} {
		mem := disk.NewMemory(size, 4096)
		formatted(t, mem)
		if got := versionAt(t, mem, 0); got != want {
			t.Errorf("a volume on a LUN of %d bytes has version %d, want %d", size, got, want)
		}
	}
	_, err := Format(background, disk.NewMemory(MaxLargeSize+BlockSize, 4096), FormatOptions{UUID: UUID{1}, Name: "V"})
	if err == nil || !strings.Contains(err.Error(), "64 TiB") {
		t.Errorf("Format of a LUN of more than 64 TiB = %v, want an error that names the limit", err)
	}
}

// TestLargestFileOnLargestVolume grows a small volume to 64 TiB, and gives nearly all of it to one file.
func TestLargestFileOnLargestVolume(t *testing.T) {
	mem := disk.NewMemory(1<<30, 4096)
	formatted(t, mem)
	v, err := Open(background, mem, 1)
	if err != nil {
		t.Fatal(err)
	}
	mem.Resize(MaxLargeSize + BlockSize)
	if _, err := v.Larger(background); err == nil || !strings.Contains(err.Error(), "64 TiB") {
		t.Errorf("Larger on a LUN of more than 64 TiB = %v, want an error that names the limit", err)
	}
	mem.Resize(MaxLargeSize)
	size, err := v.Larger(background)
	if err == nil {
		err = v.Extend(background, size)
	}
	if err != nil {
		t.Fatal(err)
	}
	i, err := v.Create(RootIno, "disk", New{Mode: syscall.S_IFREG | 0o600}, 1)
	if err != nil {
		t.Fatal(err)
	}
	const first = maxFileBlocks - (63<<40)/BlockSize
	if _, err := v.Allocate(i.Ino, first, maxFileBlocks, false); err != nil {
		t.Fatal(err)
	}
	last, err := v.Map(i.Ino, maxFileBlocks-1, maxFileBlocks)
	if err != nil || last[0].Phys*BlockSize < 62<<40 {
		t.Fatalf("Map of the last block = %v, %v; want a block beyond 62 TiB of the LUN", last, err)
	}
	if _, err := v.Commit(i.Ino, last, MaxLargeFileSize+1, 1); !errors.Is(err, syscall.EFBIG) {
		t.Errorf("Commit beyond 64 TiB = %v, want EFBIG", err)
	}
	if _, err := v.Commit(i.Ino, last, MaxLargeFileSize, 1); err != nil {
		t.Fatal(err)
	}
	writeOut(t, v)
	next, err := TakeOver(background, mem, 2, nil)
	if err != nil {
		t.Fatal(err)
	}
	last[0].Written = true
	if got, err := next.Map(i.Ino, maxFileBlocks-1, maxFileBlocks); err != nil || got[0] != last[0] || next.Usage() != v.Usage() {
		t.Errorf("after a takeover: last block %v, %v, usage %+v; want %v and %+v", got, err, next.Usage(), last, v.Usage())
	}
}

// TestCrashWhileGrowingPastVersion1 cuts the power between any two I/Os, with torn and reordered writes. The
// volume must keep its contents, and a release that knows only version 1 must find either no such label, or a
// volume within the limits of that version.
func TestCrashWhileGrowingPastVersion1(t *testing.T) {
	const grown = MaxSize + 1<<30
	for left, done := 0, false; !done; left++ {
		mem := disk.NewMemory(MinSize, 512)
		formatted(t, mem)
		dev := disk.NewCrashing(mem, uint64(left))
		v, err := Open(background, dev, 1)
		if err != nil {
			t.Fatal(err)
		}
		r := &rig{t: t, dev: dev, v: v}
		m := model{}
		rnd := rand.New(rand.NewPCG(1, 3))
		for n := 0; n < 10 && err == nil; n++ {
			err = r.step(rnd, m)
		}
		mem.Resize(grown)
		if _, largerErr := v.Larger(background); errors.Join(err, largerErr, r.sync()) != nil {
			t.Fatalf("filling the volume = %v, Larger = %v; want no error, also from a sync", err, largerErr)
		}
		v.dev = &fuse{Device: dev, left: left}
		err = v.Extend(background, grown)
		if done = err == nil; !done && !errors.Is(err, errPower) {
			t.Fatalf("Extend = %v, want nil or the injected power loss", err)
		}
		if dev, err = dev.Crash(background); err != nil {
			t.Fatal(err)
		}
		if v, err = Open(background, dev, 2); err != nil {
			t.Fatalf("after %d I/Os: %v", left, err)
		}
		l := v.Label()
		if l.Size != grown && (l.Size != MinSize || done) {
			t.Fatalf("size after %d I/Os = %d, want the grown size, or the old one if Extend failed", left, l.Size)
		}
		for _, at := range []int64{0, spareLabel, tailOffset(MinSize), tailOffset(grown)} {
			if l.Large && versionAt(t, dev, at) == version {
				t.Fatalf("after %d I/Os the volume has version 2, but its label at byte %d has version 1", left, at)
			}
		}
		if got, err := (&rig{t: t, dev: dev, v: v}).tree(); err != nil || !same(got, m) {
			t.Fatalf("after %d I/Os the volume differs from the model: %v, %s", left, err, differ(got, m))
		}
	}
}
