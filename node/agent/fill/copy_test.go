package fill

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/protection"
	"quorate/protection/store"
)

// rig copies two disks, each with data at its beginning, a hole, and a last block that is not whole.
type rig struct {
	content  [][]byte
	disks    []disk
	progress *pb.FillProgress
	// fails returns the error of a read from the restore point.
	fails func(disk int, offset int64) error
}

const diskSize = 5*chunkSize + 512

var dataExtents = []protection.Extent{{Length: 2 * chunkSize}, {Offset: 4 * chunkSize, Length: chunkSize + protection.BlockSize}}

func newRig(t *testing.T) *rig {
	r, random := &rig{fails: func(int, int64) error { return nil }}, rand.NewChaCha8([32]byte{})
	for i, name := range []string{"disk0.raw", "disk1.raw"} {
		content := make([]byte, diskSize)
		for _, e := range dataExtents {
			_, _ = random.Read(content[e.Offset:min(e.End(), diskSize)])
		}
		path := filepath.Join(t.TempDir(), name)
		err := createSparse(path, diskSize)
		file, openErr := os.OpenFile(path, os.O_RDWR, 0)
		if err := errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { file.Close() })
		r.content = append(r.content, content)
		r.disks = append(r.disks, disk{path: name, name: name, size: diskSize, start: int64(i) * diskSize, file: file})
	}
	return r
}

// copier returns what a node has after it has taken the VM over.
func (r *rig) copier() *copier {
	var all []protection.Image
	for i, d := range r.disks {
		read := func(b []byte, offset int64) (int, error) {
			if err := r.fails(i, offset); err != nil {
				return 0, err
			}
			return bytes.NewReader(r.content[i]).ReadAt(b, offset)
		}
		all = append(all, protection.Image{Disk: d.name, Size: d.size, Data: dataExtents, Content: readerFunc(read)})
	}
	open := func(context.Context) (images, error) { return restorePoint{&store.Opened{Images: all}}, nil }
	c := &copier{
		disks: r.disks, progress: r.progress, source: &source{stall: time.Minute, open: open},
		commit: func(p *pb.FillProgress) error { r.progress = p; return nil },
	}
	c.position.Store(r.progress.GetPosition())
	return c
}

func (r *rig) checkComplete(t *testing.T) {
	t.Helper()
	for i, d := range r.disks {
		if got, err := os.ReadFile(d.file.Name()); err != nil || !bytes.Equal(got, r.content[i]) {
			t.Errorf("%s differs from the restore point (%v)", d.path, err)
		}
	}
	if p := r.progress; !p.GetComplete() || p.Fault != "" || p.Done != p.Total || p.Total != 2*(3*chunkSize+512) {
		t.Errorf("progress = %v, want all data done", p)
	}
}

func TestCopyContinuesAfterAFailureAtEachChunk(t *testing.T) {
	for failing := range 8 {
		r, reads := newRig(t), 0
		r.fails = func(int, int64) error {
			if reads++; reads == failing+1 {
				return os.ErrDeadlineExceeded
			}
			return nil
		}
		if err := r.copier().run(t.Context()); err == nil || r.progress.GetComplete() {
			t.Fatalf("with a failure of read %d, the copy returns %v and commits %v", failing, err, r.progress)
		}
		committed := r.progress.GetPosition()
		r.fails = func(disk int, offset int64) error {
			if at := r.disks[disk].start + offset; at < committed {
				t.Errorf("position %d is read again, although %d was committed", at, committed)
			}
			return nil
		}
		if err := r.copier().run(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.checkComplete(t)
	}
}

func TestGuestReadsWhatIsCopiedFromTheVolumeAndNeverGetsZerosForDamage(t *testing.T) {
	r := newRig(t)
	r.fails = func(disk int, _ int64) error { return map[int]error{1: store.ErrDamaged}[disk] }
	c := r.copier()
	c.commitFault(c.run(t.Context()))
	if !r.progress.GetDamaged() {
		t.Fatalf("progress = %v, want damage", r.progress)
	}
	r.fails = func(int, int64) error { return store.ErrDamaged }
	images, got := c.images(t.Context()), make([]byte, 4096)
	if _, err := images[0].Content.ReadAt(got, chunkSize); err != nil || !bytes.Equal(got, r.content[0][chunkSize:][:len(got)]) {
		t.Errorf("a read of what is copied fails (%v) or has other data", err)
	}
	if n, err := images[1].Content.ReadAt(got, 0); n != 0 || !errors.Is(err, store.ErrDamaged) {
		t.Errorf("a read of a damaged block = %d, %v, want the damage", n, err)
	}
}

func TestReadOfARestorePointThatHangsFails(t *testing.T) {
	r, hung := newRig(t), make(chan struct{})
	defer close(hung)
	r.fails = func(int, int64) error { <-hung; return os.ErrClosed }
	c := r.copier()
	c.source.stall = time.Millisecond
	if n, err := c.images(t.Context())[0].Content.ReadAt(make([]byte, 512), 0); n != 0 || err == nil {
		t.Errorf("read = %d, %v, want an error", n, err)
	}
}

func TestFullVolumeIsNoFaultOfTheRestorePoint(t *testing.T) {
	r := newRig(t)
	full, err := os.OpenFile("/dev/full", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	r.disks[0].file = full
	if err := r.copier().run(t.Context()); !errors.Is(err, errVolume) || r.progress != nil {
		t.Errorf("the copy returns %v and commits %v, want an error of the volume and no progress", err, r.progress)
	}
}
