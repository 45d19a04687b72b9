package servers

import (
	"context"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent/survey"
	"quorate/node/member/reach"
)

// Reach implements the service.
func (h *Handlers) Reach(ctx context.Context, r *connect.Request[apipb.ReachRequest]) (*connect.Response[apipb.ReachResponse], error) {
	if len(r.Msg.Addresses) > reach.MaxAddresses {
		return nil, rpcerr.Invalid(catalog.TooManyAddresses.Err(len(r.Msg.Addresses), reach.MaxAddresses))
	}
	m := h.member.Current()
	out := make([]*apipb.Reached, len(r.Msg.Addresses))
	turns := make(chan struct{}, reach.AtOnce)
	var wg sync.WaitGroup
	for i, addr := range r.Msg.Addresses {
		wg.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			if out[i] = reach.Try(ctx, addr); out[i].Ok && i < len(r.Msg.Sizes) && r.Msg.Sizes[i] > 0 {
				reach.Passes(ctx, out[i], int(r.Msg.Sizes[i]))
			}
			if out[i].Ok && r.Msg.Gossip && m != nil {
				if err := m.Gossips(ctx, addr); err != nil {
					out[i].GossipError = err.Error()
				} else {
					out[i].Gossips = true
				}
			}
		})
	}
	wg.Wait()
	return connect.NewResponse(&apipb.ReachResponse{Results: out}), nil
}

// Survey implements the service.
func (h *Handlers) Survey(ctx context.Context, r *connect.Request[apipb.SurveyRequest]) (*connect.Response[apipb.SurveyResponse], error) {
	if len(r.Msg.Hosts) > survey.MaxHosts {
		return nil, rpcerr.Invalid(catalog.TooManyHostNames.Err(len(r.Msg.Hosts), survey.MaxHosts))
	}
	res := survey.Take(ctx, r.Msg)
	res.Qemu = survey.QEMU(ctx, h.server.Opt.QEMU)
	dir := h.server.Opt.StateDir
	if m := h.member.Current(); m != nil {
		m.DB.View(func(s *pb.State) { dir = survey.TPMProbeDir(s, m.ID.NodeID, h.server.Opt) })
	}
	survey.ProbeTPM(ctx, res.Programs, dir)
	return connect.NewResponse(res), nil
}

// ProbeVlans implements the service.
func (h *Handlers) ProbeVlans(
	ctx context.Context, r *connect.Request[apipb.ProbeVlansRequest],
) (*connect.Response[apipb.ProbeVlansResponse], error) {
	return survey.ProbeVLANs(ctx, r.Msg)
}
