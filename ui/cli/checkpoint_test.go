package cli

import (
	"context"
	"errors"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

func (f *fake) CheckpointDelete(
	_ context.Context, r *connect.Request[apipb.CheckpointDeleteRequest],
) (*connect.Response[apipb.CheckpointDeleteResponse], error) {
	return connect.NewResponse(&apipb.CheckpointDeleteResponse{Deleted: r.Msg.Checkpoints}), nil
}

// CheckpointList responds as if the VM had just been renamed.
func (f *fake) CheckpointList(
	context.Context, *connect.Request[apipb.CheckpointListRequest],
) (*connect.Response[apipb.CheckpointListResponse], error) {
	return nil, connect.NewError(connect.CodeNotFound, errors.New("there is no highly available VM"))
}

func TestRenameDuringAMergeDoesNotHideTheDeletion(t *testing.T) {
	got := newFake(t).run(t, "checkpoint", "delete", "web", "before")
	if got.status != client.ExitFailed || !strings.Contains(got.err, "the checkpoints are deleted, but web was renamed") {
		t.Errorf("checkpoint delete = %+v, want status 1 and that the checkpoints are deleted", got)
	}
}
