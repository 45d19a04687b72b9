package trio

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func TestDamageThatAListOfFilesFindsIsRecordedOnce(t *testing.T) {
	t.Parallel()
	b, ctx := newBackupBench(t), t.Context()
	plain := &apipb.BackupTargetSetRequest{Name: "nas", Settings: &apipb.BackupTargetSettings{Compress: new(false)}}
	b.must(b.api.BackupTargetSet(ctx, connect.NewRequest(plain)))
	b.create("web", "data")
	backUp := func() *apipb.BackupPointInfo {
		before := len(b.points("web"))
		b.must(b.api.BackupRun(ctx, connect.NewRequest(&apipb.BackupRunRequest{All: true})))
		b.Until("the backup has ended", func() bool {
			points := b.points("web")
			return len(points) > before && b.hasEvent("backup-done", points[before].Id)
		})
		return b.points("web")[before]
	}
	first := backUp()
	image := filepath.Join(b.target, "web", first.Id, "disk0.qcow2")
	content, err := os.ReadFile(image)
	b.must(nil, err)
	b.must(nil, os.WriteFile(image, bytes.ReplaceAll(content, []byte("datadata"), []byte("dataDATA")), 0o600))

	list := &apipb.BackupFileListRequest{Point: &apipb.BackupChoice{Machine: "web", Point: first.Id}}
	for i, wantFull := range []bool{true, false} {
		if _, err := b.api.BackupFileList(ctx, connect.NewRequest(list)); err == nil || b.points("web")[0].Damage == "" {
			t.Fatalf("list %d of the files = %v, and the restore point is %v; want an error, and its damage", i+1, err, b.points("web")[0])
		}
		if next := backUp(); next.Full != wantFull {
			t.Errorf("the backup after list %d is full: %v, want %v", i+1, next.Full, wantFull)
		}
	}
}
