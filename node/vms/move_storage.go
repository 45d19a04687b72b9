package vms

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/storage/relocate"
)

// VmMoveStorage implements the service. It starts or cancels a storage move, and streams its progress.
func (h *Handlers) VmMoveStorage(
	ctx context.Context, r *connect.Request[apipb.VmMoveStorageRequest], out *connect.ServerStream[apipb.StorageUpdate],
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	if r.Msg.Cancel {
		return relocate.Cancel(ctx, m, r.Msg.Name, out.Send)
	}
	return relocate.VM{Name: r.Msg.Name, To: r.Msg.To, Bandwidth: r.Msg.Bandwidth}.Move(ctx, m, out.Send)
}

// VmDiskMove implements the service.
func (h *Handlers) VmDiskMove(
	ctx context.Context, r *connect.Request[apipb.VmDiskMoveRequest], out *connect.ServerStream[apipb.StorageUpdate],
) error {
	m, err := h.member()
	if err != nil {
		return err
	}
	if r.Msg.To == "" {
		return rpcerr.Invalid(catalog.TargetVolumeMissing.Err())
	}
	disk := cmp.Or(r.Msg.Disk, " ") // an empty name would mean the directory; this one is refused with the list of disks
	return relocate.VM{Name: r.Msg.Name, Disk: disk, To: r.Msg.To, Bandwidth: r.Msg.Bandwidth}.Move(ctx, m, out.Send)
}
