//quorate:tier test

package smb

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/settingsbackup"
	"quorate/host/files/beneath"
	"quorate/host/mounts/nfsshare"
	"quorate/host/mounts/smbshare"
	"quorate/protection"
	"quorate/protection/store"
	"quorate/test/kit/fullfs"
	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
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

// node is a store on a mount of its own.
type node struct {
	*store.Store
	folder string
}

func newNode(t *testing.T, s smbshare.Share, login smbshare.Login) node {
	t.Helper()
	folder := mount(t, s, login)
	id, _, err := store.New(store.Options{Dir: folder}).Identify(t.Context())
	must(t, err)
	return node{store.New(store.Options{Dir: folder, ID: id}), folder}
}

func (n node) wantPoints(t *testing.T, want ...string) {
	t.Helper()
	points, err := n.List(t.Context(), "m")
	var ids []string
	for _, p := range points {
		ids = append(ids, p.ID)
	}
	if err != nil || !slices.Equal(ids, want) {
		t.Errorf("List = %q, %v; want %q", ids, err, want)
	}
}

// wantDirectories checks on the server that removed and unfinished restore points take no space.
func wantDirectories(t *testing.T, onServer string, count int) {
	t.Helper()
	if files, _ := filepath.Glob(filepath.Join(onServer, "m", "*", "*")); len(files) != 4*count {
		t.Errorf("files on the share = %q, want the 4 files of %d restore points", files, count)
	}
}

// fakeVM is a VM whose disk changes before each backup.
type fakeVM struct {
	disk []byte
	// saved has the disk of each restore point.
	saved map[string][]byte
}

func newVM() *fakeVM {
	return &fakeVM{disk: bytes.Repeat([]byte{1}, 8*protection.BlockSize), saved: map[string][]byte{}}
}

func (vm *fakeVM) write(ctx context.Context, n node, id string, beforePublish func()) (protection.Point, error) {
	vm.disk[int(id[0])%8*protection.BlockSize]++
	d := oneDisk(bytes.Clone(vm.disk))
	vm.saved[id] = d
	r := store.Request{Machine: "m", ID: id, BeforePublish: func(context.Context) error { beforePublish(); return nil }}
	return n.Write(ctx, r, func(context.Context, protection.Base) (protection.Snapshot, error) { return d, nil })
}

func (vm *fakeVM) add(t *testing.T, n node, id, parent string) {
	t.Helper()
	if p, err := vm.write(t.Context(), n, id, func() {}); err != nil || p.Disks[0].Parent != parent {
		t.Errorf("Write of %s = %+v, %v; want the parent %q", id, p.Disks, err, parent)
	}
}

func (vm *fakeVM) wantRestored(t *testing.T, n node, id string) {
	t.Helper()
	raw := filepath.Join(t.TempDir(), "raw")
	r := store.Reading{Machine: "m", ID: id}
	err := errors.Join(n.Verify(t.Context(), r), n.Restore(t.Context(), r, map[string]string{"disk": raw}))
	if got, _ := os.ReadFile(raw); err != nil || !bytes.Equal(got, vm.saved[id]) {
		t.Errorf("restore point %s does not restore the original disk: %v", id, err)
	}
}

func wantError(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s = %v, want %v", what, got, want)
	}
}

func backupsFromTwoNodes(t *testing.T, _ *server) {
	ctx := t.Context()
	s, onServer := newTarget(t)
	a, b, vm := newNode(t, s, anna), newNode(t, s, anna), newVM()
	vm.add(t, a, "1", "")
	vm.add(t, b, "2", "1")
	a.wantPoints(t, "1", "2")
	vm.wantRestored(t, a, "2")
	_, err := vm.write(ctx, a, "3", func() { vm.add(t, b, "3", "2") })
	wantError(t, "Write by the earlier of two writers", err, store.ErrExists)
	vm.wantRestored(t, a, "3")
	_, err = vm.write(ctx, b, "4", func() { wantError(t, "Remove during a Write", a.Remove(ctx, "m", "1", "3"), nil) })
	wantError(t, "Write whose parent was removed", err, store.ErrSuperseded)
	vm.add(t, b, "5", "2")
	wantError(t, "Remove", a.Remove(ctx, "m", "2"), nil)
	vm.wantRestored(t, b, "5")
	b.wantPoints(t, "5")
	wantDirectories(t, onServer, 1)
}

// settingsOfTheCluster writes the daily backup to a share as the leader does.
func settingsOfTheCluster(t *testing.T, _ *server) {
	s, onServer := newTarget(t)
	folder := mount(t, s, anna)
	for _, day := range []int{1, 1, 2} {
		must(t, beneath.In(folder, ".settings", 0o700, func(pinned string) error {
			daily := settingsbackup.Daily{Dir: pinned}
			return daily.Write(&pb.State{Cluster: &pb.Cluster{Name: "c"}}, time.Date(2030, 1, day, 12, 0, 0, 0, time.UTC))
		}))
	}
	if files, _ := filepath.Glob(filepath.Join(onServer, ".settings", "*")); len(files) != 2 {
		t.Errorf("files on the share = %q, want one for each of two days", files)
	}
}

func locksBetweenNodes(t *testing.T, _ *server) {
	ctx := t.Context()
	s, onServer := newTarget(t)
	a, b, vm := newNode(t, s, anna), newNode(t, s, anna), newVM()
	vm.add(t, a, "1", "")
	lock, err := os.OpenFile(a.folder+"/m/.lock", os.O_RDWR, 0)
	must(t, err)
	must(t, unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB))
	wantError(t, "Remove while another node removes", b.Remove(ctx, "m", "1"), store.ErrBusy)
	must(t, lock.Close())

	parent := "1"
	for i, remover := range []node{a, b} {
		name := strconv.Itoa(2 + i)
		vm.add(t, a, name, parent)
		opened, err := a.Open(ctx, store.Reading{Machine: "m", ID: name})
		must(t, err)
		wantError(t, "Remove of an open restore point", remover.Remove(ctx, "m", name), store.ErrInUse)
		wantError(t, "Remove of the parent of an open restore point", remover.Remove(ctx, "m", parent), nil)
		vm.wantRestored(t, b, name)
		must(t, opened.Close())
		wantError(t, "Remove that completes the earlier one", remover.Remove(ctx, "m"), nil)
		vm.wantRestored(t, b, name)
		wantDirectories(t, onServer, 1)
		parent = name
	}
}

// mergeWithOpenFiles covers readers that hold no lock, such as a List, a Write or a copy job of the NAS. SMB cannot
// rename onto an open file, and Linux then deletes that file.
func mergeWithOpenFiles(t *testing.T, _ *server) {
	s, onServer := newTarget(t)
	n, vm := newNode(t, s, anna), newVM()
	vm.add(t, n, "0", "")
	parent := "0"
	for i, name := range []string{"disk0.qcow2", "disk0.sums", "index.json"} {
		id := strconv.Itoa(1 + i)
		vm.add(t, n, id, parent)
		f, err := os.Open(filepath.Join(n.folder, "m", id, name))
		must(t, err)
		wantError(t, "Remove with an open "+name, n.Remove(t.Context(), "m", parent), nil)
		must(t, f.Close())
		vm.wantRestored(t, n, id)
		wantDirectories(t, onServer, 1)
		parent = id
	}
}

func fullShare(t *testing.T, _ *server) {
	s, onServer := newTarget(t)
	fullfs.Mount(t, onServer, 32)
	n, vm := newNode(t, s, anna), newVM()
	vm.add(t, n, "1", "")
	vm.add(t, n, "2", "1")
	vm.add(t, n, "3", "2")
	filler := fullfs.Fill(t, onServer)
	for _, free := range []int64{0, 64 << 10} {
		info, err := os.Stat(filler)
		must(t, err)
		must(t, os.Truncate(filler, info.Size()-free))
		_, err = vm.write(t.Context(), n, "4", func() {})
		t.Log(err)
		if !store.IsFull(err) {
			t.Errorf("Write with %d bytes free = %v, want an error that the share is full", free, err)
		}
	}
	n.wantPoints(t, "1", "2", "3")
	filler2 := fullfs.Fill(t, onServer)
	vm.wantRestored(t, n, "1")
	wantError(t, "Remove on a full share", n.Remove(t.Context(), "m", "1"), nil)
	vm.wantRestored(t, n, "2")
	vm.wantRestored(t, n, "3")
	must(t, errors.Join(os.Remove(filler), os.Remove(filler2)))
	vm.add(t, n, "4", "3")
	wantError(t, "Remove", n.Remove(t.Context(), "m", "2", "3"), nil)
	vm.wantRestored(t, n, "4")
	wantDirectories(t, onServer, 1)
}

// wantTimeout checks that a call returns soon after its context has ended.
func wantTimeout(t *testing.T, what string, call func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	began := time.Now()
	if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > 5*time.Second {
		t.Errorf("%s on a hung server = %v after %v, want DeadlineExceeded after a second", what, err, time.Since(began))
	}
}

func hungServer(t *testing.T, srv *server) {
	s, onServer := newTarget(t)
	n, vm := newNode(t, s, anna), newVM()
	idle, late := mount(t, s, anna), newMountPoint(t)
	vm.add(t, n, "1", "")
	defer srv.signal(unix.SIGCONT)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	_, err := n.Write(ctx, store.Request{Machine: "m", ID: "2"}, func(context.Context, protection.Base) (protection.Snapshot, error) {
		srv.signal(unix.SIGSTOP)
		time.AfterFunc(time.Second, cancel)
		return oneDisk(vm.disk), nil
	})
	wantError(t, "canceled Write on a hung server", err, context.Canceled)
	wantTimeout(t, "List", func(ctx context.Context) error { _, err := n.List(ctx, "m"); return err })
	for _, folder := range []string{n.folder, late, late} {
		wantTimeout(t, "Mount", func(ctx context.Context) error { return s.Mount(ctx, folder, anna) })
	}
	began := time.Now()
	wantError(t, "Unmount", nfsshare.Unmount(idle), nil)
	t.Logf("Unmount returned after %v", time.Since(began))

	// This outlasts the kernel's timeout, so that recovery needs a new connection.
	_, err = n.List(t.Context(), "m")
	t.Logf("List without a deadline returned after %v: %v", time.Since(began), err)
	if err == nil {
		t.Error("List on a hung server succeeded")
	}
	srv.signal(unix.SIGCONT)
	began = time.Now()
	must(t, wait.Poll(t.Context(), slowLimit, func() error { _, err := n.List(t.Context(), "m"); return err }))
	t.Logf("the mount recovered after %v", time.Since(began))
	must(t, errors.Join(s.Mount(t.Context(), n.folder, anna), s.Mount(t.Context(), late, anna)))
	vm.add(t, n, "3", "1")
	vm.wantRestored(t, n, "3")
	wantDirectories(t, onServer, 2)
}
