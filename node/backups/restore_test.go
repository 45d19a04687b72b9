package backups

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/resources/vm"
)

func TestReplacementIsRefusedByTheTable(t *testing.T) {
	g := &pb.Group{
		Name: "web", Type: cluster.TypeVM, Volume: "Volume1", Desire: pb.Desire_DESIRE_STOPPED,
		Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE},
	}
	s := &pb.State{Groups: map[string]*pb.Group{"web": g}}
	want := func(when string, err error, text string) {
		t.Helper()
		if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v, want %q", when, err, text)
		}
	}
	want("when nothing is in progress", CheckReplacement(t.Context(), s, "web", "Volume1"), "")
	s.Claims = []*pb.Task{{Id: 16, Operation: pb.Operation_OPERATION_CLONE, Machine: "web"}}
	want("during a clone", CheckReplacement(t.Context(), s, "web", "Volume1"), "task cancel 16")
	g.Backups = &pb.Backups{Attempt: &pb.BackupAttempt{Job: 3, Target: "nas"}}
	s.Claims, s.Tasks = nil, map[string]*pb.Tasks{"web": {List: []*pb.Task{{Id: 17, Operation: pb.Operation_OPERATION_BACKUP, Ref: 3}}}}
	want("during a backup", CheckReplacement(t.Context(), s, "web", "Volume1"), "task cancel 17")
}

// TestDiskWithCheckpointsIsNotKeptFromItsBase has a VM that is not highly available, so only its directory knows its checkpoints.
func TestDiskWithCheckpointsIsNotKeptFromItsBase(t *testing.T) {
	settings := []byte(`{uuid: 383dfa46-222f-4ef5-b3d6-e6c78e54d6e4, machine_type: pc-q35-7.2, memory_mib: 64, cpus: 1, cpu_model: cluster,
disks: [{path: disk0.raw, format: raw, size: 1048576}, {path: logs.raw, format: raw, size: 1048576}]}`)
	folder := filepath.Join(t.TempDir(), "web")
	if err := errors.Join(os.MkdirAll(filepath.Join(folder, vm.CheckpointFolder), 0o750),
		os.WriteFile(vm.SettingsPath(folder), settings, 0o600), os.WriteFile(filepath.Join(folder, "logs.raw"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	r := reading{m: member.New(&agent.Agent{Ctx: t.Context(), ID: &trust.Identity{NodeID: 1}, DB: localdb.New(), Log: zap.NewNop()})}
	point := vm.FromPoint{Folder: folder, Files: map[string][]byte{"settings.yaml": settings}, Sizes: map[string]int64{"disk0.raw": 1 << 20}}
	if p, err := r.withPresentDisks(point); err != nil || p.Present["logs.raw"].Path == "" {
		t.Fatalf("without checkpoints %v are kept, with the error %v, want logs.raw", p.Present, err)
	}
	index := []byte(`{"overlays": {"disk0.raw": ["checkpoints/1-0.qcow2"], "logs.raw": ["checkpoints/1-1.qcow2"]}}`)
	if err := os.WriteFile(filepath.Join(folder, vm.CheckpointIndex), index, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := r.withPresentDisks(point); err == nil || !strings.Contains(err.Error(), "has checkpoints") {
		t.Errorf("with checkpoints the error is %v, want a refusal", err)
	}
}
