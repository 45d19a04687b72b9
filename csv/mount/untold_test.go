package mount_test

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"quorate/csv/client"
	"quorate/csv/csvpb"
	"quorate/csv/handover"
	"quorate/csv/volume"
	"quorate/host/disk"
)

const (
	mib   = 1 << 20
	small = 16 * mib
)

// growing is a 2 MiB file that node 1 writes, with another MiB preallocated past its end, on a LUN that is
// filled with other data.
type growing struct {
	*rig
	a, b *node
	ino  uint64
	want []byte
}

func newGrowing(t *testing.T, size int64, first func(*rig) *node) *growing {
	t.Helper()
	mem := disk.NewMemory(size, 512)
	for off := int64(2 * mib); off < small-mib; off += mib {
		must(t, mem.WriteAt(background, bytes.Repeat([]byte{0xa5}, mib), off))
	}
	r := newRig(t, func(node string) disk.Device { return mem.Nexus(node) })
	g := &growing{rig: r, a: first(r), b: r.client(2)}
	i, err := g.a.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
	must(t, err)
	g.ino = i.Ino
	const keepSize = 1
	must(t, g.a.Allocate(g.ino, keepSize, 0, 3*mib))
	g.grow(1)
	g.grow(2)
	must(t, g.a.Sync(g.ino, false))
	return g
}

// grow appends one MiB.
func (g *growing) grow(v byte) {
	g.t.Helper()
	p := bytes.Repeat([]byte{v}, mib)
	must(g.t, g.a.Write(g.ino, p, int64(len(g.want))))
	g.want = append(g.want, p...)
}

// stopCoordinator stops the coordinator. The volume has no coordinator until coordinate is called.
func (g *growing) stopCoordinator() {
	g.mu.Lock()
	old := g.coord
	g.coord = nil
	g.mu.Unlock()
	old.Abandon()
}

// checkContents checks that a node sees the file as it was written.
func (g *growing) checkContents(n *node) {
	g.t.Helper()
	i, err := n.Stat(g.ino)
	must(g.t, err)
	got := make([]byte, len(g.want)+1)
	k, err := n.Read(g.ino, got, 0)
	must(g.t, err)
	if i.Size != int64(len(g.want)) || !bytes.Equal(got[:k], g.want) {
		g.t.Fatalf("%d bytes, of which %d were read; should be %d", i.Size, k, len(g.want))
	}
}

func attached(r *rig) *node { return r.client(1) }

// TestAppendNeedsNoCoordinator checks that an append to preallocated space works without a coordinator, and
// is reported to the next coordinator.
func TestAppendNeedsNoCoordinator(t *testing.T) {
	g := newGrowing(t, small, attached)
	g.stopCoordinator()
	g.grow(3)
	g.checkContents(g.a)
	g.coordinate()
	g.checkContents(g.b)
	g.checkContents(g.a)
}

// TestUnsyncedAppendIsLostWithItsNode checks that an unsynced append is rolled back when its node is lost,
// and that the blocks' old contents are not exposed when the file grows again.
func TestUnsyncedAppendIsLostWithItsNode(t *testing.T) {
	g := newGrowing(t, small, attached)
	g.stopCoordinator()
	before := g.want
	g.grow(3)
	g.a.Abort()
	g.coordinate(1)
	g.want = before
	g.checkContents(g.b)
	must(t, g.b.Write(g.ino, []byte{7}, 3*mib-1))
	g.want = append(bytes.Clone(before), make([]byte, mib)...)
	g.want[3*mib-1] = 7
	g.checkContents(g.b)
}

// TestDurableWritesSurviveNodeLoss checks that data survives the loss of its node if any node synced the
// file, or if the file was renamed or resized after the write.
func TestDurableWritesSurviveNodeLoss(t *testing.T) {
	for name, promise := range map[string]func(*growing) error{
		"synced":               func(g *growing) error { return g.a.Sync(g.ino, true) },
		"synced by another":    func(g *growing) error { return g.b.Sync(g.ino, true) },
		"renamed":              func(g *growing) error { return g.a.Rename(1, "x", 1, "y", 0) },
		"seen by another":      func(g *growing) error { _, err := g.b.Stat(g.ino); return err },
		"closed":               func(g *growing) error { return g.a.Release(g.ino) },
		"given up in good way": func(g *growing) error { return g.a.Close(background) },
	} {
		t.Run(name, func(t *testing.T) {
			g := newGrowing(t, small, attached)
			g.stopCoordinator()
			g.grow(3)
			done := make(chan error, 1)
			go func() { done <- promise(g) }()
			g.coordinate()
			must(t, <-done)
			g.a.Abort()
			g.coord.Evict(1)
			g.checkContents(g.b)
		})
	}
}

// TestNextProcessRecordsPendingWrites checks that writes that a killed process had acknowledged but not
// reported are visible to all nodes, even if the coordinator was killed too, and that no node sees the file
// without them meanwhile.
func TestNextProcessRecordsPendingWrites(t *testing.T) {
	for name, both := range map[string]bool{"killed alone": false, "killed with the coordinator": true} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "open")
			keep, err := handover.Create(path)
			must(t, err)
			g := newGrowing(t, small, func(r *rig) *node { return r.process(1, r.open(name), 77, keep, nil) })
			g.mu.Lock()
			g.cut[1] = true
			conn := g.a.conn
			g.mu.Unlock()
			must(t, conn.Close())
			g.grow(3)
			seen := make(chan error, 1)
			go func() { _, err := g.b.Stat(g.ino); seen <- err }()
			g.a.Abort()
			if both {
				g.stopCoordinator()
				g.coordinate()
			}
			must(t, keep.Close())
			keep, err = handover.Open(path)
			must(t, err)
			select {
			case err := <-seen:
				t.Fatalf("Stat on the other node returned %v before the pending writes were recorded, want it to block", err)
			default:
			}
			g.mu.Lock()
			g.cut[1] = false
			g.mu.Unlock()
			g.a = g.process(1, g.open("another"), 77, keep, &client.Resumed{
				Turn: 1, Opens: map[uint64]int{g.ino: 1}, Written: keep.Unrecorded(),
			})
			g.checkContents(g.b)
			must(t, <-seen)
			g.checkContents(g.a)
			if left := keep.Unrecorded(); len(left) > 0 {
				t.Errorf("Unrecorded() after the next process resumed = %+v, want none", left)
			}
		})
	}
}

// TestSetTimeSurvivesPendingWrites checks that an explicitly set timestamp is kept, even if earlier writes
// are reported later.
func TestSetTimeSurvivesPendingWrites(t *testing.T) {
	g := newGrowing(t, small, attached)
	g.grow(3)
	at := time.Date(2001, 2, 3, 4, 5, 6, 7, time.UTC).UnixNano()
	_, err := g.a.SetAttr(&csvpb.SetAttr{Ino: g.ino, Mtime: &at})
	must(t, err)
	must(t, g.a.Sync(g.ino, false))
	for _, n := range []*node{g.a, g.b} {
		i, err := n.Stat(g.ino)
		must(t, err)
		if i.Mtime != at {
			t.Errorf("Mtime = %v, want %v as set", time.Unix(0, i.Mtime), time.Unix(0, at))
		}
	}
}

// TestManyNewBlocks writes more scattered blocks than fit in one report to the coordinator.
func TestManyNewBlocks(t *testing.T) {
	const n = 700
	g := newGrowing(t, 128*mib, attached)
	must(t, g.a.Allocate(g.ino, 0, 0, 2*n*volume.BlockSize))
	for k := range int64(n) {
		must(t, g.a.Write(g.ino, bytes.Repeat([]byte{byte(k)}, 4096), (2*k+1)*volume.BlockSize))
	}
	g.stopCoordinator()
	g.coordinate()
	for k := range int64(n) {
		got, off := make([]byte, 4096), (2*k+1)*volume.BlockSize
		if _, err := g.b.Read(g.ino, got, off); err != nil || !bytes.Equal(got, bytes.Repeat([]byte{byte(k)}, 4096)) {
			t.Fatalf("Read of block %d = %x..., %v; want all bytes %#x", k, got[:4], err, byte(k))
		}
	}
}

var _ client.Keep = (*handover.File)(nil)
