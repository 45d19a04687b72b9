package nfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/host/mounts/nfsshare"
	"quorate/protection"
	"quorate/protection/store"
)

// oneDisk is a snapshot of a VM with a single disk.
type oneDisk []byte

func (d oneDisk) Moment() protection.Moment         { return protection.Moment{Time: time.Now()} }
func (d oneDisk) Disks() []protection.Disk          { return []protection.Disk{d} }
func (d oneDisk) Close(context.Context, bool) error { return nil }
func (d oneDisk) Name() string                      { return "disk" }
func (d oneDisk) Size() int64                       { return int64(len(d)) }

func (d oneDisk) Extents(context.Context) ([]protection.Extent, bool, error) {
	return []protection.Extent{{Length: d.Size()}}, false, nil
}

func (d oneDisk) Read(_ context.Context, b []byte, offset int64) error {
	copy(b, d[offset:])
	return nil
}

// backups lets two nodes write and remove restore points of one VM, each with its own cache of the share. A
// third node mounts the share itself and restores them.
func backups(t *testing.T, a, b *client) {
	ctx, folder := t.Context(), "/mounted/копии 1"
	must(t, os.Mkdir(filepath.Join(a.dir, "share", "копии 1"), 0o700))
	if s, _ := nfsshare.Parse("nfs://" + a.server + "/other"); !strings.Contains(fmt.Sprint(s.Mount(ctx, folder)), "does not export") {
		t.Errorf("Mount of an unexported path = %v, want an error containing \"does not export\"", s.Mount(ctx, folder))
	}
	s, err := nfsshare.Parse("nfs://" + a.server + "/копии 1")
	must(t, errors.Join(err, s.Mount(ctx, folder), s.Mount(ctx, folder)))
	defer func() { must(t, errors.Join(nfsshare.Unmount(folder), nfsshare.Unmount(folder))) }()
	on := func(c *client) *store.Store {
		return store.New(store.Options{Dir: filepath.Join(c.dir, "share", "копии 1")})
	}
	onA := on(a)
	onB := on(b)
	third := store.New(store.Options{Dir: folder})
	must(t, onA.Init(ctx))
	disk := bytes.Repeat([]byte{1}, 8*protection.BlockSize)
	write := func(s *store.Store, id string, meanwhile func()) (protection.Point, error) {
		disk[int(id[0])%8*protection.BlockSize]++
		d := oneDisk(bytes.Clone(disk))
		r := store.Request{Machine: "m", ID: id, BeforePublish: func(context.Context) error { meanwhile(); return nil }}
		return s.Write(ctx, r, func(context.Context, protection.Base) (protection.Snapshot, error) { return d, nil })
	}
	adds := func(s *store.Store, id, parent string) {
		if p, err := write(s, id, func() {}); err != nil || p.Disks[0].Parent != parent {
			t.Errorf("%s: %+v, want the parent %q: %v", id, p.Disks, parent, err)
		}
	}
	restores := func(id string) {
		raw := filepath.Join(t.TempDir(), "raw")
		must(t, third.Restore(ctx, store.Reading{Machine: "m", ID: id}, map[string]string{"disk": raw}))
		if got, _ := os.ReadFile(raw); !bytes.Equal(got, disk) {
			t.Errorf("the disk restored from restore point %s differs from the original", id)
		}
	}
	adds(onA, "1", "")
	adds(onB, "2", "1")
	restores("2")
	if _, err := write(onA, "3", func() { adds(onB, "3", "2") }); !errors.Is(err, store.ErrExists) {
		t.Errorf("Write by the earlier of two writers = %v, want ErrExists", err)
	}
	restores("3")
	if _, err := write(onB, "4", func() { must(t, onA.Remove(ctx, "m", "1", "3")) }); !errors.Is(err, store.ErrSuperseded) {
		t.Errorf("Write whose parent was removed = %v, want ErrSuperseded", err)
	}
	adds(onB, "5", "2")
	must(t, onA.Remove(ctx, "m", "2"))
	restores("5")
	must(t, onB.Verify(ctx, store.Reading{Machine: "m", ID: "5"}))

	// Client b has just seen that the restore point is not hidden.
	adds(onB, "6", "5")
	must(t, onB.Verify(ctx, store.Reading{Machine: "m", ID: "6"}))
	must(t, os.WriteFile(filepath.Join(a.dir, "share", "копии 1", "m", "6", "removed"), nil, 0o600))
	adds(onB, "7", "5")

	within, cancel := context.WithCancel(ctx)
	_, err = onA.Write(within, store.Request{Machine: "m", ID: "8"}, func(context.Context, protection.Base) (protection.Snapshot, error) {
		a.pull(t)
		time.AfterFunc(time.Second, cancel)
		return oneDisk(disk), nil
	})
	a.plug(t)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("canceled Write with the cable pulled = %v, want Canceled", err)
	}
	adds(onA, "9", "7")
	must(t, onB.Remove(ctx, "m", "5", "7"))
	restores("9")
	if left, _ := filepath.Glob(filepath.Join(exportDir, "копии 1", "m", "*", "*")); len(left) != 4 {
		t.Errorf("files on the share = %q, want 4", left)
	}
}
