package cli

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

type fakeSpace struct{}

func (fakeSpace) VolumeContents(
	context.Context, *connect.Request[apipb.VolumeContentsRequest],
) (*connect.Response[apipb.VolumeContentsResponse], error) {
	return connect.NewResponse(&apipb.VolumeContentsResponse{Promised: 2 << 40, Contents: []*apipb.VolumeContent{
		{Kind: "vm", Name: "vWS08-SQL01", Used: 480 << 30, Checkpoints: 70 << 30, Promised: 2 << 40},
		{Kind: "trash", Name: ".trash", Used: 90 << 30},
	}}), nil
}
