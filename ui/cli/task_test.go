package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func fakeMove() *apipb.TaskInfo {
	return &apipb.TaskInfo{
		Id: 17, Operation: "storage-move", Machine: "web1", Detail: "to Volume2", State: "running", By: "alice", Node: "s2",
		Done: 3 << 30, Total: 8 << 30, Percent: 37, BegunMs: 1794000000000,
	}
}

func (f *fake) TaskList(context.Context, *connect.Request[apipb.TaskListRequest]) (*connect.Response[apipb.TaskListResponse], error) {
	return connect.NewResponse(&apipb.TaskListResponse{Tasks: []*apipb.TaskInfo{
		{
			Id: 16, Operation: "start", Machine: "web\x1b[2J", State: "done", Node: "s2", Percent: 100, BegunMs: 1793990000000,
			EndedMs: 1793990001000,
		},
		fakeMove(),
		{
			Id: 18, Operation: "backup", Machine: "web2", Detail: "to nas", State: "waiting", Reason: "it waits for its turn", Node: "s1",
			BegunMs: 1794000060000,
		},
	}}), nil
}

func (f *fake) TaskShow(context.Context, *connect.Request[apipb.TaskRequest]) (*connect.Response[apipb.TaskInfo], error) {
	return connect.NewResponse(fakeMove()), nil
}

func (f *fake) TaskCancel(_ context.Context, r *connect.Request[apipb.TaskRequest]) (*connect.Response[apipb.TaskInfo], error) {
	task := fakeMove()
	task.State, task.CancelledBy = "cancelled", "bob"
	if r.Msg.Id != task.Id {
		task.State = "done"
	}
	return connect.NewResponse(task), nil
}

func TestTaskCancelSaysWhenItHadNoEffect(t *testing.T) {
	f := newFake(t)
	for arg, want := range map[string]struct {
		status int
		text   string
	}{"16": {1, "had finished"}, "web1": {2, `"web1" is not the number of a task`}, "0": {2, "clusterctl task list"}} {
		if r := f.run(t, "task", "cancel", arg); r.status != want.status || !strings.Contains(r.err, want.text) {
			t.Errorf("task cancel %s has the status %d and says %q, want %d and %q", arg, r.status, r.err, want.status, want.text)
		}
	}
}
