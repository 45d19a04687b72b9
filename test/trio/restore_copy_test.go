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

func TestRestoredCopyIsKeptAwayFromItsOriginal(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("web", "data")
	folder := filepath.Join(b.dir, Volume, "web")
	settings, err := vm.Load(folder)
	b.must(nil, err)
	settings.Networks = []vm.Network{vm.NewCard("lan")} // these nodes have no bridges, so the API would refuse the NIC
	text, err := settings.Encode()
	b.must(nil, err)
	b.must(nil, os.WriteFile(vm.SettingsPath(folder), text, 0o600))
	b.night("web")

	restore := func(r *apipb.BackupRestoreRequest) (last *apipb.BackupUpdate, disconnected bool) {
		r.Point = &apipb.BackupChoice{Machine: "web"}
		updates, err := b.api.BackupRestore(t.Context(), connect.NewRequest(r))
		for b.must(nil, err); updates.Receive(); {
			last = updates.Msg()
		}
		b.must(nil, updates.Err())
		restored, err := vm.Load(filepath.Join(b.dir, Volume, r.NewName))
		b.must(nil, err)
		if len(restored.Networks) != 1 {
			t.Fatalf("the copy has the NICs %v, want that of the original", restored.Networks)
		}
		return last, restored.Networks[0].Disconnected
	}
	if last, disconnected := restore(&apipb.BackupRestoreRequest{NewName: "connected", Connected: true}); last.Twin != "web" || disconnected {
		t.Errorf("a copy is disconnected: %v, and has the twin %q; want it connected, and a warning of web", disconnected, last.Twin)
	}
	last, disconnected := restore(&apipb.BackupRestoreRequest{NewName: "alone", Place: &apipb.StartPlace{Node: "S3"}})
	if last.Twin != "" || !disconnected {
		t.Errorf("the copy is disconnected: %v, and has the twin %q; want it disconnected, and no warning", disconnected, last.Twin)
	}
	shown, err := b.api.VmShow(t.Context(), connect.NewRequest(&apipb.VmShowRequest{Name: "alone"}))
	b.must(nil, err)
	if shown.Msg.Group.GetOwner() != "s3" {
		t.Errorf("the copy is owned by %s, want s3", shown.Msg.Group.GetOwner())
	}
	for name, connected := range map[string]bool{"clone": false, "connected-clone": true} {
		res, err := b.api.VmClone(t.Context(), connect.NewRequest(&apipb.VmCloneRequest{Name: "web", NewName: name, Connected: connected}))
		b.must(nil, err)
		clone, err := vm.Load(res.Msg.Folder)
		b.must(nil, err)
		card := clone.Networks[0]
		if card.Disconnected == connected || res.Msg.Disconnected == connected || card.MAC == settings.Networks[0].MAC {
			t.Errorf("%s has the NIC %+v and the response %v, want a new address, and connected: %v", name, card, res.Msg, connected)
		}
	}
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "web", NewName: "renamed"})))
	if _, disconnected := restore(&apipb.BackupRestoreRequest{NewName: "beside-renamed"}); !disconnected {
		t.Error("a copy is connected beside its original, which was renamed")
	}
	b.must(b.api.VmRename(t.Context(), connect.NewRequest(&apipb.VmRenameRequest{Name: "renamed", NewName: "web"})))
	console := signInAsRoot(t, b.Cluster)
	form := console.page(console.Get(console.address + "/wizard?do=restore-copy&name=web"))
	if !strings.Contains(form, `value=":none" selected`) || !strings.Contains(form, `value=":best" selected`) {
		t.Errorf("the console does not offer disconnected NICs and the best node by default:\n%s", form)
	}
}
