package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/options"
	"quorate/resources/vm"
)

// TestCopyThatIsRefusedKeepsItsIdentity checks that no new identity is generated for a VM that is refused
// because it shares a disk.
func TestCopyThatIsRefusedKeepsItsIdentity(t *testing.T) {
	root := t.TempDir()
	a := &Agent{
		Server: &Server{Opt: options.Node{StorageDir: root}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(),
	}
	a.DB.View(func(s *pb.State) {
		s.Volumes = map[string]*pb.Volume{"Volume1": {Name: "Volume1", Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}}}}
		s.Groups = map[string]*pb.Group{"web1": {Name: "web1", Type: cluster.TypeVM, Volume: "Volume1", Folder: "web1"}}
	})
	if err := os.Mkdir(filepath.Join(root, "Volume1"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := vm.Create(t.Context(), filepath.Join(root, "Volume1"),
		vm.Spec{Name: "web1", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20}); err != nil {
		t.Fatal(err)
	}
	original, folder := a.Folder("Volume1", "web1"), a.Folder("Volume1", "copy")
	text, err := os.ReadFile(vm.SettingsPath(original))
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) {
		if err := os.WriteFile(vm.SettingsPath(folder), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	shares := strings.Replace(string(text), "path: disk0", "path: "+original+"/disk0", 1)
	write(shares)
	if _, err := a.Identified("copy", folder, true); err == nil ||
		!strings.Contains(err.Error(), "copy that disk, and name the copy in "+vm.SettingsPath(folder)) {
		t.Errorf("Identified of a copy that uses the disk of web1 = %v, want an error that suggests copying the disk", err)
	}
	if now, err := os.ReadFile(vm.SettingsPath(folder)); err != nil || string(now) != shares {
		t.Errorf("settings of the refused copy (error %v) =\n%s\nwant them unchanged", err, now)
	}
	write(string(text))
	if _, err := a.Identified("copy", folder, false); err == nil || !strings.Contains(err.Error(), "--new-identity") {
		t.Errorf("Identified of a copy with the UUID of web1 = %v, want an error that suggests --new-identity", err)
	}
	if _, err := a.Identified("copy", folder, true); err != nil {
		t.Error(err)
	}
}
