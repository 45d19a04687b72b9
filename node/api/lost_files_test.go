package api

import (
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/test/kit/skip"
)

func TestVMWithDeletedFilesKeepsItsProcess(t *testing.T) {
	skip.IfShort(t)
	r, ctx := newSourceRig(t), t.Context()
	r.addVM("Volume1", "web", sourceUUID)
	r.state(func(s *pb.State) {
		g := s.Groups["web"]
		g.Desire, g.LostFiles = pb.Desire_DESIRE_STARTED, []string{"disk0.raw"}
		g.Status = &pb.GroupStatus{State: pb.GroupState_GROUP_STATE_ONLINE, Epoch: g.Epoch, Node: g.Owner}
	})
	r.keepState()
	for call, err := range map[string]error{
		"stop":            errorOf(r.root.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: "web"}))),
		"save":            errorOf(r.root.VmSave(ctx, connect.NewRequest(&apipb.VmSaveRequest{Name: "web"}))),
		"quick migration": drain(r.root.QuickMigrate(ctx, connect.NewRequest(&apipb.QuickMigrateRequest{Vm: "web"}))),
	} {
		if !catalog.StopWouldLoseFiles.Is(rpcerr.TextOf(err)) {
			t.Errorf("the %s of a VM with a deleted disk = %v, want a refusal for that", call, err)
		}
	}
	r.must(r.root.VmStop(ctx, connect.NewRequest(&apipb.VmStopRequest{Name: "web", Hard: true})))
}
