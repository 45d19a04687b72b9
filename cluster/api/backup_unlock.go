package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/rpcerr"
)

// BackupUnlock implements the service.
func (h *API) BackupUnlock(
	ctx context.Context, r *connect.Request[apipb.BackupUnlockRequest],
) (*connect.Response[apipb.BackupUnlockResponse], error) {
	m, err := h.member()
	if err == nil {
		err = m.Barrier(ctx)
	}
	if err != nil {
		return nil, err
	}
	var owner uint64
	m.DB.View(func(s *pb.State) {
		if g := s.Groups[r.Msg.Machine]; g.GetCheckpoints().GetFill() != nil {
			owner = g.Owner
		}
	})
	switch {
	case r.Msg.Key == "":
		return nil, rpcerr.Invalidf("the key is empty: name its file with --key-file")
	case owner == 0:
		return nil, rpcerr.Refusedf("no disks of a VM %q are being copied, so no key is needed: see `clusterctl task list`", r.Msg.Machine)
	case owner == m.ID.NodeID:
		return connect.NewResponse(&apipb.BackupUnlockResponse{}), m.SetFillKey(r.Msg.Machine, r.Msg.Key)
	case access.CallerOf(ctx).Role == access.Node:
		return nil, rpcerr.Refusedf("%s has just moved to another node: repeat the command", r.Msg.Machine)
	}
	there, done, err := m.ClusterOf(owner)
	if err != nil {
		return nil, err
	}
	defer done()
	return there.BackupUnlock(ctx, connect.NewRequest(r.Msg))
}
