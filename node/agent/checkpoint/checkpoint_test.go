//quorate:tier test

package checkpoint_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/node/agent/checkpoint"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
)

// TestCheckpointsInAnyOrder checks that the VM and each checkpoint keep their data under any sequence of
// creates, deletes and reverts, with the VM running or off, and with its disks on one volume or on two.
func TestCheckpointsInAnyOrder(t *testing.T) {
	skip.IfShort(t)
	for seed := range uint64(2) {
		r, random := newRig(t, vm.Hardware{}), rand.New(rand.NewPCG(seed, 1))
		if seed == 1 {
			r.annexSecondDisk()
		}
		r.start()
		for step := range 30 {
			if r.m != nil {
				for range 3 {
					r.write(random.IntN(8), byte(1+random.IntN(255)))
				}
			}
			have := cluster.UsableCheckpoints(r.group().Checkpoints)
			switch n := random.IntN(10); {
			case n < 3 || len(have) == 0:
				r.create(r.m != nil && n == 0)
			case n < 6:
				r.askDelete(have[random.IntN(len(have))].Id)
				r.settle()
			case n < 8:
				r.revert(have[random.IntN(len(have))].Id)
				r.start()
			case r.m != nil:
				r.kill()
			default:
				r.start()
			}
			t.Logf("seed %d, step %d: %v", seed, step, cluster.PresentLayers(r.group().Checkpoints))
			r.check()
		}
	}
}

func TestDiskLimitsOutliveLayers(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	limit := func(iops int64) {
		_, err := changes.Run(t.Context(), r.host, r.folder, r.m, changes.SetDisk{Disk: "disk0", MaxIOPS: &iops},
			func(_, _ vm.Settings) error { return nil })
		must(t, err)
	}
	has := func(when string, want int64) {
		t.Helper()
		var drives []struct{ Inserted struct{ IOPS int64 } }
		q, err := r.m.Monitor(t.Context())
		must(t, err)
		must(t, q.Execute(t.Context(), "query-block", nil, &drives))
		if drives[0].Inserted.IOPS != want {
			t.Errorf("limits %s = %v, want %d IOPS for the first disk", when, drives, want)
		}
	}
	limit(500)
	id := r.create(true)
	has("after a checkpoint", 500)
	limit(600)
	r.revert(id)
	r.start()
	has("after a revert", 600)
	r.write(0, 1)
	r.askDelete(id)
	r.settle()
	has("after a merge", 600)
}

// TestWorkIsCutOff stops clusterd before each of its commits, while the VM keeps running or loses power. It
// checks that no write is lost, and that the next operation completes or rolls back the interrupted one.
func TestWorkIsCutOff(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	value := byte(0)
	write := func() { value++; r.write(int(value%8), value) }
	for what, ask := range map[string]func(){
		"a checkpoint":             func() { r.askCreate(false) },
		"a checkpoint with memory": func() { r.askCreate(true) },
		"a merge of the top":       func() { id := r.create(false); write(); r.askDelete(id) },
		"a merge in the middle":    func() { id := r.create(false); write(); r.create(false); write(); r.askDelete(id) },
	} {
		for cut, more := 2, true; more; cut++ {
			for _, power := range []bool{true, false} {
				write()
				ask()
				ctx, end := context.WithCancel(t.Context())
				commits := 0
				r.before = func(*pb.Command) error {
					if commits++; commits == cut {
						end()
					}
					return nil
				}
				more = r.tend(ctx) != nil
				end()
				r.before = nil
				if !power {
					r.kill()
				}
				if err := r.tend(t.Context()); err != nil && !strings.Contains(err.Error(), "no longer running") {
					t.Fatalf("resuming %s after an interruption before commit %d: %v", what, cut, err)
				}
				if r.m == nil {
					r.start()
				}
				write()
				r.settle()
				r.check()
				for _, c := range cluster.UsableCheckpoints(r.group().Checkpoints) {
					r.askDelete(c.Id)
				}
				r.settle()
			}
		}
	}
	r.check()
}

func TestMergedLayerIsRemovedAfterALostResponse(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.askDelete(r.create(false))
	r.before = func(cmd *pb.Command) error {
		if cmd.GetCheckpointsStep().GetMerged() != 0 {
			r.unread = context.DeadlineExceeded
		}
		return nil
	}
	if err := r.tend(t.Context()); err == nil {
		t.Fatal("Tend without a response of the leader = nil, want an error")
	}
	r.before, r.unread = nil, nil
	r.settle()
	r.check()
}

// TestMergeYieldsToMigration checks that a migration interrupts a merge with the VM's layers intact, and that the
// merge is retried afterwards.
func TestMergeYieldsToMigration(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	id := r.create(false)
	r.write(1, 7)
	r.askDelete(id)
	r.before = func(cmd *pb.Command) error {
		if cmd.GetCheckpointsStep() != nil {
			return errors.New("the merge was completed")
		}
		return nil
	}
	folders := r.worker.Folders
	r.worker.Folders = whenFollowed{folders, func() {
		if r.group().Saving == nil {
			r.commit(&pb.Command{Kind: &pb.Command_GroupSave{GroupSave: &pb.GroupSave{Name: name}}})
		}
	}}
	must(t, r.tend(t.Context()))
	g := r.group()
	if len(g.Checkpoints.List) != 1 || g.Checkpoints.Work != 0 || g.Checkpoints.Fault != "" {
		t.Fatalf("checkpoints = %v, want one checkpoint, no work in progress and no fault", g.Checkpoints)
	}
	r.before, r.worker.Folders = nil, folders
	r.commit(cluster.EndSave(name, g.Saving.Id, message.Plain("it is not needed")))
	r.settle()
	r.check()
}

// whenFollowed calls a function whenever the index is read.
type whenFollowed struct {
	checkpoint.Folders
	do func()
}

func (w whenFollowed) Index(ctx context.Context, folder string) (*pb.Checkpoints, error) {
	w.do()
	return w.Folders.Index(ctx, folder)
}

// TestMachineTakesItsCheckpointsToAnotherVolume checks that a storage move of a running VM includes its
// checkpoints, which can then be merged.
func TestMachineTakesItsCheckpointsToAnotherVolume(t *testing.T) {
	r, ctx := newRig(t, vm.Hardware{}), t.Context()
	r.start()
	var ids []uint64
	for move := range uint64(2) {
		r.write(int(move), 1)
		ids = append(ids, r.create(false))
		r.write(int(move)+1, 2)
		s, err := r.m.Mirrorable(ctx)
		must(t, err)
		to := filepath.Join(t.TempDir(), name)
		home, err := vm.NewHome(s, r.folder, to, move+1, true)
		must(t, err)
		must(t, home.Make(ctx, true))
		must(t, r.m.Mirror(ctx, to, move+1, 0))
		for equal := false; !equal; {
			_, _, equal, err = r.m.Mirrored(ctx)
			must(t, err)
		}
		r.write(5, byte(3+move))
		must(t, errors.Join(home.Settle(), r.m.HoldMirror(ctx), r.m.EndMirror(ctx, move+1, to), vm.RemoveHome(r.folder, move+1)))
		r.folder = to
		r.write(6, byte(5+move))
		r.check()
	}
	r.askDelete(ids...)
	r.settle()
	r.write(7, 9)
	r.check()
}

// TestCheckpointsAreAdoptedFromIndex checks that a database that has lost a VM's checkpoints imports them from the
// index before the VM starts.
func TestCheckpointsAreAdoptedFromIndex(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	r.write(0, 1)
	id := r.create(false)
	r.write(1, 2)
	r.kill()
	r.newDatabase()
	r.start()
	r.write(2, 3)
	r.settle()
	r.check()
	r.revert(id)
	r.check()
}

// TestCheckpointHasVariablesAndTPM checks that a revert restores UEFI variables and TPM state, with and
// without memory.
func TestCheckpointHasVariablesAndTPM(t *testing.T) {
	r := newRig(t, vm.Hardware{Firmware: vm.UEFI, TPM: new(true)})
	r.start()
	tpm := func() string {
		folder, err := vm.TPMFolder(r.folder)
		must(t, err)
		return filepath.Join(folder, "tpm2-00.permall")
	}
	withMemory := r.create(true)
	r.kill()
	was, err := os.ReadFile(tpm())
	must(t, err)
	id := r.create(false)
	if n := len(r.group().Checkpoints.Disks); n != 3 {
		t.Errorf("the checkpoint covers %d disks, want 3", n)
	}
	must(t, os.WriteFile(tpm(), []byte("changed"), 0o600))
	r.revert(id)
	if is, err := os.ReadFile(tpm()); err != nil || !bytes.Equal(is, was) {
		t.Errorf("TPM state after the revert differs from the checkpoint (read error: %v)", err)
	}
	r.revert(withMemory)
	r.start()
	r.write(0, 1)
	r.askDelete(id, withMemory)
	r.settle()
	r.check()
	if left, _ := filepath.Glob(filepath.Join(r.folder, vm.CheckpointFolder, "*")); len(left) != 1 {
		t.Errorf("files after deleting all checkpoints = %v, want only the index", left)
	}
}

// TestCloneHasSingleFiles checks that a clone has flat disks, whether it is made from a checkpoint of a
// running VM or from a stopped VM.
func TestCloneHasSingleFiles(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	r.start()
	r.write(0, 1)
	r.create(false)
	r.write(1, 2)
	id := r.create(false)
	r.write(2, 3)
	cp := r.group().Checkpoints
	clone := func(to string, frozen bool, layers []uint64) (string, error) {
		c := vm.Clone{From: r.folder, To: filepath.Join(filepath.Dir(r.folder), to), Frozen: frozen}
		c.Flatten = func(ctx context.Context, folder string, _ func(done, total int64)) error {
			return checkpoint.DisksOf(r.folder, cp).Flatten(ctx, layers, folder, nil)
		}
		_, err := c.Make(t.Context())
		return c.To, err
	}
	has := func(folder string, want map[string][]byte) {
		t.Helper()
		data, err := os.ReadFile(filepath.Join(folder, "disk0.raw"))
		if overlays, _ := vm.OverlaysIn(folder); err != nil || !bytes.Equal(data, want["disk0.raw"]) || overlays != nil {
			t.Errorf("clone in %s has overlays %v, read error %v; want the source's contents and no overlays", folder, overlays, err)
		}
	}
	earlier, err := clone("earlier", true, cluster.LayersOf(cp, id))
	must(t, err)
	has(earlier, r.at[id])
	if _, err := clone("early", false, cluster.PresentLayers(cp)); !errors.Is(err, vm.ErrLocked) {
		t.Errorf("clone of the current state of a running VM = %v, want ErrLocked", err)
	}
	r.kill()
	present, err := clone("present", false, cluster.PresentLayers(cp))
	must(t, err)
	has(present, r.want)
}

// TestCheckpointsBlockDiskChanges checks that disk changes are refused with a remedy while a VM has checkpoints.
func TestCheckpointsBlockDiskChanges(t *testing.T) {
	r := newRig(t, vm.Hardware{})
	refused := func(want string) {
		t.Helper()
		id := r.askCreate(false)
		err := r.tend(t.Context())
		if cp := r.group().Checkpoints; err == nil || cp.Failed != id || !strings.Contains(cp.FailedWhy, want) || len(cp.List) != 0 ||
			cp.Work != 0 {
			t.Fatalf("want %q: %v, %v", want, err, cp)
		}
	}
	foreign := filepath.Join(r.folder, vm.CheckpointFolder)
	must(t, errors.Join(os.Mkdir(foreign, 0o700), os.WriteFile(filepath.Join(foreign, "notes.txt"), nil, 0o600)))
	refused("rename that directory")
	must(t, os.RemoveAll(foreign))
	second := filepath.Join(r.folder, "данные, 1.qcow2")
	command(t, "qemu-img", "rebase", "-u", "-b", "disk0.raw", "-F", "raw", second)
	refused("qemu-img rebase")
	command(t, "qemu-img", "rebase", "-u", "-b", "", second)
	r.create(false)
	for _, c := range []changes.Change{
		changes.AddDisk{Size: 1 << 20}, changes.GrowDisk{Disk: "disk0.raw", Size: 1 << 30}, changes.RemoveDisk{Disk: "disk0.raw", Delete: true},
	} {
		_, err := changes.Run(t.Context(), r.host, r.folder, nil, c, func(_, _ vm.Settings) error { return nil })
		if !errors.Is(err, changes.ErrRefused) || !strings.Contains(fmt.Sprint(err), "checkpoint delete web --all") {
			t.Errorf("Run(%T) = %v, want ErrRefused with advice to delete the checkpoints", c, err)
		}
	}
	r.check()
}
