package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
)

// VmMoveStorage implements the service. It starts or cancels a storage move, and streams its progress.
func (h *API) VmMoveStorage(
	ctx context.Context, r *connect.Request[apipb.VmMoveStorageRequest], out *connect.ServerStream[apipb.StorageUpdate],
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	if r.Msg.Cancel {
		return m.CancelStorageMove(ctx, r.Msg.Name, out.Send)
	}
	res, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_StorageMoveStart{StorageMoveStart: &pb.StorageMoveStart{
		Group: r.Msg.Name, To: r.Msg.To, Bandwidth: r.Msg.Bandwidth,
	}}})
	if err != nil {
		return err
	}
	return m.FollowStorageMove(ctx, r.Msg.Name, res.Number, out.Send)
}
