package relocate

import (
	"testing"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

func TestStorageMoveReportsItsResultAfterTheNextOneHasBegun(t *testing.T) {
	const op = pb.Operation_OPERATION_STORAGE_MOVE
	s := &pb.State{EndedTasks: []*pb.Task{
		{Operation: op, Machine: "web", Ref: 1, Outcome: pb.TaskOutcome_TASK_OUTCOME_DONE},
		{Operation: op, Machine: "web", Ref: 2, Outcome: pb.TaskOutcome_TASK_OUTCOME_FAILED, Reason: "the volume is full"},
	}}
	last := &apipb.StorageUpdate{From: "Volume1", To: "Volume2", Phase: "copying"}
	if got := endedStorageMove(s, "web", 1, last); !got.GetDone() || !got.GetMoved() || got.GetTo() != "Volume2" {
		t.Errorf("result of the successful move = %v, want done and moved to Volume2", got)
	}
	if got := endedStorageMove(s, "web", 2, last); !got.GetDone() || got.GetMoved() || got.GetReason() != "the volume is full" {
		t.Errorf("result of the failed move = %v, want done with its reason", got)
	}
	if got := endedStorageMove(s, "web", 3, last); got != nil {
		t.Errorf("result of an unknown move = %v, want nil", got)
	}
}
