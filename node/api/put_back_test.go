package api

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// crashAtItsEnd lets a restore of web replace the directory, and ends it without its result.
func (r *sourceRig) crashAtItsEnd(restore func() error) {
	r.setIntercept(func(cmd *pb.Command) {
		if cmd.GetTaskEnd() != nil {
			panic(http.ErrAbortHandler)
		}
	})
	_ = restore() // the connection breaks
	r.setIntercept(nil)
	r.endClaims()
}

// recoverAsOwner executes the action of web's owner after an interrupted restore.
func (r *sourceRig) recoverAsOwner() {
	r.t.Helper()
	task := r.group("web").InterruptedRestore
	if task == 0 {
		r.t.Fatal("the database knows no interrupted restore of web")
	}
	r.must(nil, r.m.Agent.Checkpoints.AdoptAfterRestore(r.t.Context(), cluster.AdoptAfterRestore{Group: "web", Task: task}))
	if left := r.group("web").InterruptedRestore; left != 0 {
		r.t.Errorf("the restore with the task %d is still to be recovered", left)
	}
}

// replacingFromTrash returns a restore that replaces the VM web with one from the trash.
func (r *sourceRig) replacingFromTrash() func() error {
	r.addVM("Volume1", "web", sourceUUID)
	deleted, err := r.root.VmDelete(r.t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "web"}))
	r.must(nil, err)
	r.addVM("Volume1", "web", sourceUUID)
	write(r.t, filepath.Join(r.folder("web"), "disk0.raw"), []byte(previousWord))
	request := &apipb.TrashRestoreRequest{Entry: deleted.Msg.Trash, Replace: true}
	return func() error { return errorOf(r.root.TrashRestore(r.t.Context(), connect.NewRequest(request))) }
}

func TestInterruptedExchangeIsUndone(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*sourceRig) func() error
		// betweenRenames is true if the new directory has not got its name.
		betweenRenames bool
		wantDisk       string
		wantEntries    int
	}{
		"restore, between the renames":       {(*sourceRig).replacing, true, previousWord, 0},
		"restore, after the renames":         {(*sourceRig).replacing, false, diskWord, 1},
		"trash restore, between the renames": {(*sourceRig).replacingFromTrash, true, previousWord, 0},
		"trash restore, after the renames":   {(*sourceRig).replacingFromTrash, false, diskWord, 1},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSourceRig(t)
			r.crashAtItsEnd(c.prepare(r))
			if c.betweenRenames {
				r.must(nil, os.RemoveAll(r.folder("web")))
			}
			r.recoverAsOwner()
			if !beginsWith(filepath.Join(r.folder("web"), "disk0.raw"), c.wantDisk) {
				t.Errorf("web has no disk that begins with %q", c.wantDisk)
			}
			if entries, err := r.m.Agent.Bin("Volume1").List(); err != nil || len(entries) != c.wantEntries {
				t.Errorf("the trash has %v, %v; want %d entries", entries, err, c.wantEntries)
			}
		})
	}
}

// A restore that was to fill the place of a lost directory has discarded nothing.
func TestEarlierReplacementIsNotUndone(t *testing.T) {
	r := newSourceRig(t)
	restore := r.replacing()
	r.must(nil, restore())
	r.must(nil, os.RemoveAll(r.folder("web")))
	r.crashAtItsEnd(restore)
	r.must(nil, os.RemoveAll(r.folder("web")))
	r.recoverAsOwner()
	if _, err := os.Lstat(r.folder("web")); err == nil {
		t.Error("web has got the directory that an earlier restore had replaced, want it to stay in the trash")
	}
}
