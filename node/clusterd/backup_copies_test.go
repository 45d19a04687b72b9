package clusterd

import (
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/settingsbackup"
)

func TestSettingsAreBackedUpToTheTargets(t *testing.T) {
	a := withAccounts(t, soleMember(t))
	add := func(name string, appendOnly bool) string {
		request := &apipb.BackupTargetAddRequest{
			Name: name, Directory: t.TempDir(), Settings: &apipb.BackupTargetSettings{AppendOnly: &appendOnly},
		}
		_, err := a.root.Cluster.BackupTargetAdd(t.Context(), connect.NewRequest(request))
		must(t, err)
		return request.Directory
	}
	plain, vault, unmounted := add("plain", false), add("vault", true), add("unmounted", false)
	must(t, os.Remove(filepath.Join(unmounted, "quorate-backups.json")))
	var copies settingsCopies
	state := a.current().db.Clone()
	copies.start(a.current(), state)
	copies.work.Wait()

	files, _ := filepath.Glob(filepath.Join(plain, settingsFolder, "*.backup"))
	if len(files) != 1 {
		t.Fatalf("the target has the backups %q, want one", files)
	}
	text, err := os.ReadFile(files[0])
	must(t, err)
	if saved, err := settingsbackup.Read(text, ""); err != nil || len(saved.State.BackupTargets) != 3 {
		t.Errorf("the backup is %v (%v), want the settings with three targets", saved, err)
	}
	first, err := os.Stat(files[0])
	must(t, err)
	copies.start(a.current(), state)
	copies.work.Wait()
	if second, err := os.Stat(files[0]); err != nil || !os.SameFile(first, second) {
		t.Errorf("the backup was replaced (%v), although the settings have not changed", err)
	}
	for _, dir := range []string{vault, unmounted} {
		if _, err := os.Stat(filepath.Join(dir, settingsFolder)); err == nil {
			t.Errorf("%s was written to, although it is append-only or not mounted", dir)
		}
	}
}
