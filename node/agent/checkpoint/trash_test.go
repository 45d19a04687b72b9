package checkpoint_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/node/agent/checkpoint"
	"quorate/resources/vm"
)

// TestRevertIsUndone also interrupts the work after each commit, and merges a checkpoint below the entry.
func TestRevertIsUndone(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	bin := trash.Bin{Volume: filepath.Dir(r.folder)}
	server := r.worker.Folders.(checkpoint.Server)
	server.Discard = func(_ string, e trash.Entry, fill func(string) error) {
		e.Time = time.Now()
		_, err := bin.Put(e, fill)
		must(t, err)
	}
	r.worker.Folders = server
	tpm := filepath.Join(r.folder, "tpm", "0", "tpm2-00.permall")
	if dir, err := vm.TPMFolder(r.folder); err == nil {
		tpm = filepath.Join(dir, filepath.Base(tpm))
	}
	// state writes to the disks and the TPM, and returns the resulting disk contents.
	state := func(value byte) map[string][]byte {
		r.start()
		r.write(int(value), value)
		r.kill()
		must(t, errors.Join(os.MkdirAll(filepath.Dir(tpm), 0o700), os.WriteFile(tpm, []byte{value}, 0o600)))
		return clone(r.want)
	}
	undo := func(want map[string][]byte, value byte) {
		t.Helper()
		entries, err := bin.List()
		if err != nil || len(entries) != 1 {
			t.Fatalf("the trash has %#v (%v), want one entry", entries, err)
		}
		r.commit(&pb.Command{Kind: &pb.Command_CheckpointRevert{CheckpointRevert: &pb.CheckpointRevert{
			Group: name, Id: checkpoint.BaseOf(r.group().Checkpoints, entries[0]).Id, WithoutMemory: true,
			Trash: filepath.Base(bin.Volume) + "/" + entries[0].ID,
		}}})
		r.before = func(c *pb.Command) error { // the work is cut off at its end, and repeated
			if c.GetCheckpointsEnd() != nil {
				r.before = nil
				return errors.New("the node has crashed")
			}
			return nil
		}
		_ = r.tend(t.Context())
		r.settle()
		r.want = clone(want)
		r.check()
		if got, err := os.ReadFile(tpm); err != nil || got[0] != value {
			t.Fatalf("the TPM has the state %v (%v), want %d", got, err, value)
		}
	}
	state(1)
	lowest := r.create(false)
	state(2)
	older := r.create(false)
	state(3)
	r.create(false)
	discarded := state(4)
	r.revert(older)
	afterRevert := state(5)
	r.askDelete(lowest)
	r.settle()
	undo(discarded, 4)
	state(6) // the restored layer is writable, and writes do not change the undo's trash entry
	undo(afterRevert, 5)
}
