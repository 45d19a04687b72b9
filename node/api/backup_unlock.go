package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/member"
	"quorate/node/provision/provisioner"
)

// BackupUnlock implements the service.
func (h *API) BackupUnlock(
	ctx context.Context, r *connect.Request[apipb.BackupUnlockRequest],
) (*connect.Response[apipb.BackupUnlockResponse], error) {
	return byMember(h, func(m *member.Member) (*apipb.BackupUnlockResponse, error) {
		return &apipb.BackupUnlockResponse{}, provisioner.Unlock(ctx, m, r.Msg.Machine, r.Msg.Key)
	})
}
