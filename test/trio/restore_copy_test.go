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

	restore := func(r *apipb.BackupRestoreRequest) (last *apipb.BackupUpdate, nics int) {
		r.Point = &apipb.BackupChoice{Machine: "web"}
		updates, err := b.api.BackupRestore(t.Context(), connect.NewRequest(r))
		for b.must(nil, err); updates.Receive(); {
			last = updates.Msg()
		}
		b.must(nil, updates.Err())
		restored, err := vm.Load(filepath.Join(b.dir, Volume, r.NewName))
		b.must(nil, err)
		return last, len(restored.Networks)
	}
	if last, nics := restore(&apipb.BackupRestoreRequest{NewName: "connected"}); last.Twin != "web" || nics != 1 {
		t.Errorf("a copy has %d NICs and the twin %q, want its NIC, and a warning of web", nics, last.Twin)
	}
	last, nics := restore(&apipb.BackupRestoreRequest{NewName: "alone", Disconnected: true, Place: &apipb.StartPlace{Node: "S3"}})
	if last.Twin != "" || nics != 0 {
		t.Errorf("a disconnected copy has %d NICs and the twin %q, want neither", nics, last.Twin)
	}
	shown, err := b.api.VmShow(t.Context(), connect.NewRequest(&apipb.VmShowRequest{Name: "alone"}))
	b.must(nil, err)
	if shown.Msg.Group.GetOwner() != "s3" {
		t.Errorf("the copy is owned by %s, want s3", shown.Msg.Group.GetOwner())
	}
	console := signInAsRoot(t, b.Cluster)
	form := console.page(console.Get(console.address + "/wizard?do=restore-copy&name=web"))
	if !strings.Contains(form, `value=":none" selected`) || !strings.Contains(form, `value=":best" selected`) {
		t.Errorf("the console does not offer disconnected NICs and the best node by default:\n%s", form)
	}
}
