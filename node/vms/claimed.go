package vms

import (
	"context"

	"connectrpc.com/connect"

	pb "quorate/cluster/clusterpb"
	"quorate/node/member"
)

// claimed runs the body of a handler under a claim.
func claimed[Req, Res any](ctx context.Context, m *member.Member, r *connect.Request[Req], task *pb.TaskBegin,
	body func(context.Context, *member.Member, *connect.Request[Req]) (*Res, error),
) (*connect.Response[Res], error) {
	var res *Res
	err := m.Agent.Claims.Run(ctx, task, func(ctx context.Context) (err error) {
		res, err = body(ctx, m, r)
		return err
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}
