package cli

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeRemovals has a volume with a template, and removes whatever it is asked to.
type fakeRemovals struct {
	apipbconnect.UnimplementedRemovalServiceHandler
}

func (fakeRemovals) NeedsShow(_ context.Context, r *connect.Request[apipb.NeedsShowRequest]) (
	*connect.Response[apipb.NeedsShowResponse], error,
) {
	return connect.NewResponse(&apipb.NeedsShowResponse{
		Object:   &apipb.ObjectInfo{Kind: r.Msg.Kind, Name: r.Msg.Name},
		NeededBy: []*apipb.ObjectInfo{{Kind: "template", Name: "gold"}}, Needs: []*apipb.ObjectInfo{{Kind: "disk", Name: "Cluster Disk 2"}},
		Unreadable: []string{"Volume2"},
	}), nil
}

func (fakeRemovals) DiskRemove(_ context.Context, r *connect.Request[apipb.DiskRemoveRequest]) (
	*connect.Response[apipb.DiskRemoveResponse], error,
) {
	return connect.NewResponse(&apipb.DiskRemoveResponse{Name: r.Msg.Disk, Id: "naa.6001"}), nil
}

func (fakeRemovals) SanLogout(_ context.Context, r *connect.Request[apipb.SanLogoutRequest]) (
	*connect.Response[apipb.SanLogoutResponse], error,
) {
	return connect.NewResponse(&apipb.SanLogoutResponse{Portal: r.Msg.Portal, OtherNodes: []string{"s2"}}), nil
}

func (fakeRemovals) VmDiskMove(
	_ context.Context, r *connect.Request[apipb.VmDiskMoveRequest], out *connect.ServerStream[apipb.StorageUpdate],
) error {
	return out.Send(&apipb.StorageUpdate{
		Name: r.Msg.Name, Disk: r.Msg.Disk, From: "Volume1", To: r.Msg.To, Phase: "over", Done: true, Moved: true,
	})
}

func (fakeRemovals) CsvDrain(
	_ context.Context, r *connect.Request[apipb.CsvDrainRequest], out *connect.ServerStream[apipb.VolumeDrainUpdate],
) error {
	items := []*apipb.VolumeDrainItem{{Kind: "template", Name: "gold", Bytes: 1 << 30, State: "moved"}}
	if r.Msg.Check {
		items[0].State = "waiting"
		items = append(items, &apipb.VolumeDrainItem{Kind: "vm", Name: "web", Bytes: 1 << 20, State: "stays", Reason: "web is saved"})
	}
	return out.Send(&apipb.VolumeDrainUpdate{From: r.Msg.Volume, To: r.Msg.To, Items: items, Total: 1 << 30, Done: true})
}

func (fakeRemovals) PeerMove(
	_ context.Context, r *connect.Request[apipb.PeerMoveRequest], out *connect.ServerStream[apipb.VolumeDrainUpdate],
) error {
	items := []*apipb.VolumeDrainItem{{Kind: "replicas", Name: r.Msg.Name, Bytes: 1 << 30, State: "moved"}}
	return out.Send(&apipb.VolumeDrainUpdate{From: "Volume1", To: r.Msg.To, Items: items, Done: true})
}

func (fakeRemovals) CheckpointRename(_ context.Context, r *connect.Request[apipb.CheckpointRenameRequest]) (
	*connect.Response[apipb.CheckpointRenameResponse], error,
) {
	return connect.NewResponse(&apipb.CheckpointRenameResponse{Checkpoint: r.Msg.Checkpoint, NewName: r.Msg.NewName}), nil
}
