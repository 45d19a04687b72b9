package agent

import (
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/options"
	"quorate/resources/vm"
)

// TestUnreachableISODoesNotBlockStart checks that a VM starts without an ISO image on a lost volume, unless
// it has nothing else to boot from.
func TestUnreachableISODoesNotBlockStart(t *testing.T) {
	storage := t.TempDir()
	a := &Agent{
		Server: &Server{Opt: options.Node{StorageDir: storage}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(),
	}
	folder, iso := filepath.Join(storage, "Volume1/web"), filepath.Join(storage, "Volume2/.media/a.iso")
	if err := os.Mkdir(filepath.Dir(folder), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := vm.Create(t.Context(), filepath.Dir(folder), vm.Spec{Name: "web", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	s, err := vm.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	s.ISO = iso
	has := func(what, state, want string) {
		t.Helper()
		a.DB.View(func(s *pb.State) {
			s.Volumes = map[string]*pb.Volume{"Volume2": {Name: "Volume2", Status: map[uint64]*pb.VolumeStatus{1: {State: state}}}}
		})
		if got := a.withoutUnreachableISO(s, folder).ISO; got != want {
			t.Errorf("%s, volume state %s: ISO image at the start = %q, want %q", what, state, got, want)
		}
	}
	has("nothing installed", "path-lost", iso)
	if err := os.WriteFile(filepath.Join(folder, "disk0.raw"), append([]byte("boot"), make([]byte, 1<<20)...), 0o600); err != nil {
		t.Fatal(err)
	}
	has("installed", "path-lost", "")
	has("installed", "detached", "")
	has("installed", "paused", iso)
	has("installed", "direct", iso)
}
