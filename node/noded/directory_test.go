package noded

import (
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/csv/directory"
	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// TestDirectoryIsAttachedAndWatched checks that a directory is bind-mounted only if it has the volume's
// marker, is reported lost while the marker is missing, and is unmounted on detach and on a lost lease.
func TestDirectoryIsAttachedAndWatched(t *testing.T) {
	r := newRig(t)
	r.leader.lease.Store(5000) // so that the lease is lost only when the test intends it
	a := r.start(1, 1)
	dir := t.TempDir()
	d := directory.New(dir)
	must(t, d.Mark(background, "id1"))
	attach := func(id string) (string, error) {
		res, err := a.api.Attach(background, connect.NewRequest(&keeperpb.AttachRequest{Volume: "Shared", Directory: dir, Id: id, Epoch: 1}))
		if err != nil {
			return "", err
		}
		return res.Msg.Path, nil
	}
	if _, err := attach("id2"); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Fatalf("attaching another volume's directory = %v, want FailedPrecondition", err)
	}
	path, err := attach("id1")
	must(t, err)
	_, err = attach("id1") // attaching again changes nothing
	must(t, err)
	must(t, os.WriteFile(filepath.Join(path, "x"), []byte("through its place"), 0o600))
	if got, err := os.ReadFile(filepath.Join(dir, "x")); err != nil || string(got) != "through its place" {
		t.Fatalf("ReadFile in the source directory = %q, %v; want the text written through the mount", got, err)
	}
	state := func() string {
		for _, v := range a.fetchStatus().Volumes {
			if v.Name == "Shared" {
				return v.State
			}
		}
		return ""
	}
	wait.For(t, "it is there", func() bool { return state() == "direct" })
	must(t, d.Unmark(background))
	wait.For(t, "it is lost", func() bool { return state() == "paused" })
	must(t, d.Mark(background, "id1"))
	wait.For(t, "it is there again", func() bool { return state() == "direct" })

	gone := func() bool {
		_, err := os.Stat(filepath.Join(path, "x"))
		return os.IsNotExist(err)
	}
	_, err = a.api.Detach(background, connect.NewRequest(&keeperpb.DetachRequest{Volume: "Shared"}))
	must(t, err)
	if !gone() || state() != "" {
		t.Fatal("the directory is still attached after Detach")
	}
	_, err = attach("id1")
	must(t, err)
	r.expel(a)
	wait.For(t, "it has left its place", gone)
	if got, err := os.ReadFile(filepath.Join(dir, "x")); err != nil || string(got) != "through its place" {
		t.Fatalf("the file in the directory = %q, %v; want its original content", got, err)
	}
}
