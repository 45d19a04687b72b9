package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// LiveMigrate implements the service. It starts a migration and streams its progress.
func (h *Handlers) LiveMigrate(
	ctx context.Context, r *connect.Request[apipb.LiveMigrateRequest], out *connect.ServerStream[apipb.MigrationUpdate],
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	if err := m.Barrier(ctx); err != nil {
		return err
	}
	if m.Agent.IsRole(r.Msg.Vm) {
		return rpcerr.Refused(catalog.MigrationOfGroup.Err(r.Msg.Vm))
	}
	to, from, err := m.MoveTarget(r.Msg.Vm, r.Msg.To)
	if err != nil {
		return err
	}
	res, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_MigrationStart{
			MigrationStart: &pb.MigrationStart{Group: r.Msg.Vm, To: to, Options: optionsIn(r.Msg.Options), Priority: r.Msg.Priority},
		},
	})
	if err != nil {
		return err
	}
	return m.FollowMigration(ctx, res.Number, from, r.Msg.Vm, out.Send)
}
