package vms

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/migration"
	"quorate/node/member"
)

// MigrationCheck implements the service. The VM's node runs the check.
func (h *Handlers) MigrationCheck(
	ctx context.Context, r *connect.Request[apipb.MigrationCheckRequest],
) (*connect.Response[apipb.MigrationCheckResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	to, from, err := m.MoveTarget(r.Msg.Vm, r.Msg.To)
	if err != nil {
		return nil, err
	}
	var name string
	m.DB.View(func(s *pb.State) { name = cluster.NodeName(s, to) })
	req := connect.NewRequest(&apipb.MigrationCheckRequest{Vm: r.Msg.Vm, To: name})
	if from == m.ID.NodeID {
		return h.CheckMove(ctx, req)
	}
	rem, done, err := m.RemoteTo(from)
	if err != nil {
		return nil, err
	}
	defer done()
	return rem.CheckMove(ctx, req)
}

// CheckMove implements the service.
func (h *Handlers) CheckMove(
	ctx context.Context, r *connect.Request[apipb.MigrationCheckRequest],
) (*connect.Response[apipb.MigrationCheckResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	to, err := m.NodeNamed(r.Msg.To)
	if err != nil {
		return nil, err
	}
	mc := m.Agent.Machine(r.Msg.Vm)
	if mc == nil {
		return nil, rpcerr.Refused(catalog.NotRunningOnNode.Err(r.Msg.Vm, m.Server.Opt.Name))
	}
	res := &apipb.MigrationCheckResponse{Vm: r.Msg.Vm, From: m.Server.Opt.Name, To: r.Msg.To, ExpectedMs: -1}
	if to == m.ID.NodeID {
		res.Findings = append(res.Findings, member.Finding(migration.Fault, "machine", catalog.AlreadyOnNode.With(r.Msg.Vm, r.Msg.To)))
		return connect.NewResponse(res), nil
	}
	if r.Msg.FactsAlone {
		return connect.NewResponse(res), m.Compare(ctx, mc, to, res)
	}
	if err := m.Check(ctx, mc, to, res); err != nil {
		return nil, err
	}
	return connect.NewResponse(res), nil
}
