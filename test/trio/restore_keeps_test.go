package trio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestRestoreInPlaceKeepsAnExcludedDisk(t *testing.T) {
	t.Parallel()
	b := newBackupBench(t)
	b.create("sql", "old")
	add := &apipb.VmChangeRequest_AddDisk{AddDisk: &apipb.VmDiskAdd{Size: 1 << 20, NoBackup: true}}
	b.must(b.api.VmChange(t.Context(), connect.NewRequest(&apipb.VmChangeRequest{Name: "sql", Change: add})))
	point := b.night("sql")
	excluded, content := filepath.Join(b.dir, Volume, "sql", "disk1.raw"), strings.Repeat("kept", 1<<18)
	b.must(nil, os.WriteFile(excluded, []byte(content), 0o600))
	b.must(nil, os.WriteFile(b.disk("sql"), []byte(strings.Repeat("lost", 1<<18)), 0o600))

	b.must(nil, b.restore("sql", point.Id, &apipb.BackupRestoreRequest{Replace: true}))
	b.wantContent("sql", "old")
	if got, err := os.ReadFile(excluded); err != nil || string(got) != content {
		t.Errorf("after the restore, the excluded disk begins with %.8q (%v), want its data", got, err)
	}
}
