package noded

import (
	"path/filepath"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/csv/directory"
	"quorate/host/mounts/mounttable"
	"quorate/node/noded/keeperpb"
	"quorate/resources/filesystem"
	"quorate/test/kit/wait"
)

// TestDiskOnADirectoryEndsWithTheLease covers a volume without a gate: only the unmount stops the writes of a group's disk.
func TestDiskOnADirectoryEndsWithTheLease(t *testing.T) {
	r := newRig(t)
	r.leader.lease.Store(5000) // so that the lease is lost only when the test intends it
	a := r.start(1, 1)
	dir, point := t.TempDir(), t.TempDir()
	must(t, directory.New(dir).Mark(background, "id"))
	must(t, filesystem.Create(background, filepath.Join(dir, "db", "data.img"), 16<<20))
	res, err := a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{Volume: "Shared", Directory: dir, Id: "id", Epoch: 1}))
	must(t, err)
	mountAt := func(path string) mounttable.Mount {
		table, err := mounttable.Read()
		must(t, err)
		m, _ := mounttable.Containing(table, path)
		return m
	}
	if m := mountAt(res.Msg.Path); !m.Has("nosuid") || !m.Has("nodev") {
		t.Errorf("options of the volume = %v, want nosuid and nodev", m.Options)
	}
	must(t, filesystem.Filesystem{Image: filepath.Join(res.Msg.Path, "db", "data.img"), Mount: point}.Start(background))
	defer func() { _ = unix.Unmount(point, unix.MNT_DETACH) }()
	r.leader.set(r.leader.silent, 1, true)
	wait.For(t, "the group's disk is unmounted", func() bool { return mountAt(point).Point != point })
}
