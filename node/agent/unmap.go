package agent

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/node/noded/keeperpb"
)

func (a *Agent) setUnmap(ctx context.Context, act cluster.SetUnmap) error {
	return a.callWithTimeout(ctx, AttachTimeout, func(ctx context.Context) error {
		_, err := a.Keeper.SetUnmap(ctx, connect.NewRequest(&keeperpb.SetUnmapRequest{
			Volume: act.Volume, Rate: act.Rate, Fenceable: act.Fenceable,
		}))
		return err
	})
}

func localUnmap(s *keeperpb.UnmapStatus) cluster.LocalUnmap {
	return cluster.LocalUnmap{
		Rate: s.GetRate(), Fenceable: s.GetFenceable(), SweptPercent: s.GetSweptPercent(), Withheld: s.GetWithheld(), Fault: s.GetFault(),
	}
}
