package backups

import (
	"strings"
	"testing"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

func TestReplacementIsRefusedByTheTable(t *testing.T) {
	g := &pb.Group{
		Name: "web", Type: cluster.TypeVM, Volume: "Volume1", Desire: pb.Desire_DESIRE_STOPPED,
		Status: &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_OFFLINE},
	}
	s := &pb.State{Groups: map[string]*pb.Group{"web": g}}
	want := func(when string, err error, text string) {
		t.Helper()
		if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v, want %q", when, err, text)
		}
	}
	want("when nothing is in progress", CheckReplacement(t.Context(), s, "web", "Volume1"), "")
	s.Claims = []*pb.Task{{Id: 16, Operation: pb.Operation_OPERATION_CLONE, Machine: "web"}}
	want("during a clone", CheckReplacement(t.Context(), s, "web", "Volume1"), "task cancel 16")
	g.Backups = &pb.Backups{Attempt: &pb.BackupAttempt{Job: 3, Target: "nas"}}
	s.Claims, s.Tasks = nil, map[string]*pb.Tasks{"web": {List: []*pb.Task{{Id: 17, Operation: pb.Operation_OPERATION_BACKUP, Ref: 3}}}}
	want("during a backup", CheckReplacement(t.Context(), s, "web", "Volume1"), "task cancel 17")
}
