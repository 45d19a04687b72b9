package trio

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"quorate/cluster/api/apipb"
)

func TestStartRemovesTheScratchFileOfACrashedBackup(t *testing.T) {
	t.Parallel()
	b := drainBench{newBackupBench(t), t}
	b.createOn("web", Volume, "")
	scratch := filepath.Join(b.dir, Volume, "web", ".backup-scratch-0")
	b.must(nil, os.WriteFile(scratch, nil, 0o600))
	mustCall(t, b.Nodes[0], &apipb.VmAddRequest{Name: "web"})
	mustCall(t, b.Nodes[0], &apipb.VmStartRequest{Name: "web", Wait: true})
	if _, err := os.Stat(scratch); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat of the scratch file after the start = %v, want it gone", err)
	}
}
