package backups

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/provision/provisioner"
)

// BackupUnlock implements the service.
func (h *Handlers) BackupUnlock(
	ctx context.Context, r *connect.Request[apipb.BackupUnlockRequest],
) (*connect.Response[apipb.BackupUnlockResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := provisioner.Unlock(ctx, m, r.Msg.Machine, r.Msg.Key); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.BackupUnlockResponse{}), nil
}
