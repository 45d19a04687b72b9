package main

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// fakeRemovals has a volume with a template, and removes whatever it is asked to.
type fakeRemovals struct{}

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
