package agent

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"testing"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent/checkpoint"
	"quorate/node/localdb"
	"quorate/resources/vm"
	"quorate/resources/vm/overlay"
)

// lateSaver is a VM whose save completes although it has been cancelled.
type lateSaver struct{ Machine }

func (lateSaver) Now(context.Context) (vm.Settings, error) { return vm.Settings{}, nil }

func (lateSaver) Save(ctx context.Context, path string) (vm.StateInfo, error) {
	<-ctx.Done()
	return vm.StateInfo{}, os.WriteFile(path, nil, 0o600)
}

// machinesWithoutQEMU has the real operations on files.
type machinesWithoutQEMU struct{ machines }

func (machinesWithoutQEMU) SavedBy(context.Context, vm.Settings) (*pb.SavedBy, error) {
	return &pb.SavedBy{}, nil
}

func TestSaveThatIsCancelledAtItsEndLeavesNoFile(t *testing.T) {
	a := &Agent{Log: zap.NewNop(), DB: localdb.New(), Ctx: t.Context(), failing: map[string]string{}}
	a.World = World{Machines: machinesWithoutQEMU{machines{a}}}
	folder := t.TempDir()
	path := vm.StatePath(folder, 9)
	// The database does not have this save, as after its cancellation.
	_, err := a.writeState(t.Context(), lateSaver{}, cluster.SaveMachine{Group: "web", Save: 9}, 0, folder, path)
	if _, gone := os.Stat(path); err == nil || !errors.Is(gone, fs.ErrNotExist) {
		t.Errorf("writeState = %v, and Stat of its file = %v; want an error and no file", err, gone)
	}
}

func TestMemoryOfARevertIsRemovedOnceItIsObsolete(t *testing.T) {
	const withMemory, revert = 1, 3
	reverted := &pb.Checkpoints{Reverted: revert}
	for name, c := range map[string]struct {
		group   *pb.Group
		indexed uint64 // the last revert in the directory's index
		removed bool
	}{
		"the state is discarded":            {&pb.Group{Checkpoints: reverted}, revert, true},
		"the VM is saved again":             {&pb.Group{Checkpoints: reverted, Saved: &pb.SavedState{Id: 8}}, revert, true},
		"the VM is removed":                 {nil, revert, true},
		"the VM is still to resume":         {&pb.Group{Checkpoints: reverted, Saved: &pb.SavedState{Id: 7, Revert: revert}}, revert, false},
		"the replica lacks the revert":      {&pb.Group{Checkpoints: &pb.Checkpoints{}}, revert, false},
		"the directory has another history": {&pb.Group{Checkpoints: reverted}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			a := &Agent{Log: zap.NewNop(), DB: localdb.New(), Ctx: t.Context()}
			a.World = World{Machines: machines{a}}
			a.Checkpoints = &checkpoint.Worker{Folders: checkpoint.Server{}}
			committed(t, a, func(s *pb.State) {
				s.NextSave = 8
				if c.group != nil {
					s.Groups = map[string]*pb.Group{"web": c.group}
				}
			})
			folder := t.TempDir()
			err := errors.Join(
				a.Checkpoints.Folders.WriteIndex(t.Context(), folder, &pb.Checkpoints{Reverted: c.indexed}, false),
				os.WriteFile(overlay.StatePath(folder, withMemory), nil, 0o600),
				overlay.LinkState(folder, withMemory, revert),
			)
			if err != nil {
				t.Fatal(err)
			}
			for range 2 { // the second sweep finds nothing
				if err := a.SweepStates(folder, "web"); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := os.Stat(overlay.StatePath(folder, revert)); errors.Is(err, fs.ErrNotExist) != c.removed {
				t.Errorf("Stat of the revert's memory = %v; want it removed: %t", err, c.removed)
			}
			if _, err := os.Stat(overlay.StatePath(folder, withMemory)); err != nil {
				t.Errorf("the checkpoint has lost its memory: %v", err)
			}
		})
	}
}
