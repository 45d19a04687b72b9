package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/message/messagepb"
)

const longReason = "the copy of the disks of web1 from the restore point in nas is still in progress"

func (f *fake) BackupRun(context.Context, *connect.Request[apipb.BackupRunRequest]) (*connect.Response[apipb.BackupJobsResponse], error) {
	queued := &apipb.BackupJobInfo{Id: 2, Machine: "web2", State: "waiting"}
	queued.Reason, queued.CodedReason = messagepb.Split(catalog.WaitingForTurn.With())
	heldUp := &apipb.BackupJobInfo{Id: 1, Machine: "web1", State: "waiting", Reason: longReason}
	return connect.NewResponse(&apipb.BackupJobsResponse{Jobs: []*apipb.BackupJobInfo{heldUp, queued}}), nil
}

// BackupJobs ends one job for each call, the last one first.
func (f *fake) BackupJobs(
	_ context.Context, r *connect.Request[apipb.BackupJobsRequest],
) (*connect.Response[apipb.BackupJobsResponse], error) {
	jobs := []*apipb.BackupJobInfo{{Id: 1, Machine: "web1", State: "done"}}
	if len(r.Msg.Ids) > 1 {
		jobs = []*apipb.BackupJobInfo{{Id: 1, Machine: "web1", State: "waiting", Reason: longReason}, {Id: 2, Machine: "web2", State: "done"}}
	}
	return connect.NewResponse(&apipb.BackupJobsResponse{Jobs: jobs}), nil
}

func TestBackupRunSaysOnceWhatABackupWaitsFor(t *testing.T) {
	r := newFake(t).run(t, "backup", "run", "web1", "web2")
	if r.status != 0 || strings.Count(r.out, "The backup of web1 is waiting: "+longReason+".") != 1 || strings.Contains(r.out, "its turn") {
		t.Errorf("backup run has the status %d and prints %q, want the whole reason of web1 once, and none for the queue", r.status, r.out)
	}
}

func TestPreviewOfATargetLeavesNoKey(t *testing.T) {
	key := filepath.Join(t.TempDir(), "backup.key")
	for _, verb := range []string{"add", "set"} {
		newFake(t).run(t, "backup", "target", verb, "nas", "--new-key", key, "--check")
		if _, err := os.Lstat(key); err == nil {
			t.Fatalf("backup target %s --check has left its key, so that the command itself is refused", verb)
		}
	}
}
