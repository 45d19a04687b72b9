package trio

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

// addVolume adds a second volume, and waits until all nodes have it.
func (b *backupBench) addVolume(name string, prepare ...func(dir string)) {
	dir := filepath.Join(b.dir, name)
	b.must(nil, os.Mkdir(dir, 0o755))
	for _, step := range prepare {
		step(dir)
	}
	b.must(b.api.CsvAdd(b.t.Context(), connect.NewRequest(&apipb.CsvAddRequest{Path: dir, Name: name})))
	for _, n := range b.Nodes {
		b.Until(n.Name+" says that all nodes have "+name, func() bool {
			return slices.ContainsFunc(b.Status(n).Volumes, func(v *apipb.VolumeInfo) bool {
				lacks := func(on *apipb.VolumeOnNode) bool { return on.State != "direct" }
				return v.Name == name && len(v.On) == len(b.Nodes) && !slices.ContainsFunc(v.On, lacks)
			})
		})
	}
}

func TestTemplateAndUnprotectedVMMoveToAnotherVolume(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	n := b.Nodes[0]
	b.addVolume("New")
	for _, name := range []string{"gold", "archive"} {
		mustCall(t, n, &apipb.VmCreateRequest{Name: name, Volume: Volume, MemoryMib: 64, Cpus: 1, DiskSize: 1 << 20})
	}
	mustCall(t, n, &apipb.VmTemplateRequest{Name: "gold"})
	for _, name := range []string{"gold", "archive"} {
		updates := mustCall(t, n, &apipb.VmMoveStorageRequest{Name: name, To: "new"})
		settings, err := vm.Load(filepath.Join(b.dir, "New", name))
		_, old := os.Lstat(filepath.Join(b.dir, Volume, name))
		if last := updates[len(updates)-1].(*apipb.StorageUpdate); !last.Moved || err != nil || !os.IsNotExist(old) {
			t.Errorf("the move of %s ended with %v; the copy: %v, the original: %v; want only the copy", name, last, err, old)
		}
		if settings.Template != (name == "gold") {
			t.Errorf("%s is a template = %v after its move", name, settings.Template)
		}
	}
}
