package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm"
)

func TestNoCopyJoinsTheClusterWithTheIdentityOfAnotherVM(t *testing.T) {
	t.Parallel()
	const mac = "52:54:00:12:34:56"
	b := newBackupBench(t)
	folder := func(name string) string { return filepath.Dir(b.disk(name)) }
	add := func(name string) error {
		_, err := b.api.VmAdd(t.Context(), connect.NewRequest(&apipb.VmAddRequest{Name: name}))
		return err
	}
	refused := func(way string, err error, shared string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), shared) {
			t.Errorf("%s: got %v, want a refusal that names the %s", way, err, shared)
		}
	}
	// These nodes have no bridge, so a NIC is added in the file.
	giveNIC := func(name string) {
		text, err := vm.ReadSettings(folder(name))
		b.must(nil, err)
		text = append([]byte(strings.Replace(string(text), "networks: []\n", "", 1)), "networks: [{name: lan, mac: \""+mac+"\"}]\n"...)
		b.must(nil, os.WriteFile(vm.SettingsPath(folder(name)), text, 0o600))
	}
	b.create("web", "data")
	giveNIC("web")
	point := b.night("web")

	b.must(nil, os.CopyFS(folder("copy"), os.DirFS(folder("web"))))
	b.must(nil, os.Rename(filepath.Join(folder("copy"), "web.yaml"), vm.SettingsPath(folder("copy"))))
	refused("adding a copy of its directory", add("copy"), "UUID")

	b.must(nil, b.restore("web", point.Id, &apipb.BackupRestoreRequest{NewName: "beside"}))
	if s, err := vm.Load(folder("beside")); err != nil || s.UUID == point.Uuid || s.Networks[0].MAC == mac {
		t.Errorf("restored beside the original, it has the UUID %s and the NICs %v (%v), want others", s.UUID, s.Networks, err)
	}
	err := b.restore("web", point.Id, &apipb.BackupRestoreRequest{NewName: "kept", KeepIdentity: true})
	if err == nil {
		err = add("kept")
	}
	refused("a restore that keeps its identity", err, "UUID")

	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "web", NewName: "www"})))
	b.must(b.api.VmDelete(t.Context(), connect.NewRequest(&apipb.VmDeleteRequest{Name: "www"})))
	b.create("heir", "data")
	giveNIC("heir")
	if err = b.restore("www", point.Id, &apipb.BackupRestoreRequest{}); err == nil {
		err = add("www")
	}
	refused("a restore after another VM got its address", err, "MAC address")
	b.must(b.api.TrashRestore(t.Context(), connect.NewRequest(&apipb.TrashRestoreRequest{Entry: "www", NewName: "back"})))
	if s, err := vm.Load(folder("back")); err != nil || s.Networks[0].MAC == mac {
		t.Errorf("NICs of the VM restored from the trash = %v, %v, want a new MAC address because another VM has the old one", s.Networks, err)
	}
}
