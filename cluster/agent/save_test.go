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
	"quorate/cluster/replica"
	"quorate/resources/vm"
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
	a := &Agent{Config: Config{Log: zap.NewNop(), DB: replica.New()}, Ctx: t.Context(), failing: map[string]string{}}
	a.World = World{Machines: machinesWithoutQEMU{machines{a}}}
	folder := t.TempDir()
	path := vm.StatePath(folder, 9)
	// The database does not have this save, as after its cancellation.
	_, err := a.writeState(t.Context(), lateSaver{}, cluster.SaveMachine{Group: "web", Save: 9}, 0, folder, path)
	if _, gone := os.Stat(path); err == nil || !errors.Is(gone, fs.ErrNotExist) {
		t.Errorf("writeState = %v, and Stat of its file = %v; want an error and no file", err, gone)
	}
}
