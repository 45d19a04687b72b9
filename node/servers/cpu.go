package servers

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/migration"
	"quorate/node/agent"
	"quorate/node/member"
)

// ClusterCpu implements the service.
func (h *Handlers) ClusterCpu(
	ctx context.Context, _ *connect.Request[apipb.ClusterCpuRequest],
) (*connect.Response[apipb.ClusterCpuResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	return connect.NewResponse(cpuInfo(m)), nil
}

// ClusterCpuSet implements the service.
func (h *Handlers) ClusterCpuSet(
	ctx context.Context, r *connect.Request[apipb.ClusterCpuSetRequest],
) (*connect.Response[apipb.ClusterCpuResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	var model string
	m.DB.View(func(s *pb.State) { model, err = agent.ChosenModel(s, r.Msg.Model, r.Msg.Force) })
	switch {
	case errors.Is(err, agent.ErrUnknownModel):
		return nil, rpcerr.Invalid(catalog.CPUModelUnknown.Err(r.Msg.Model, err, message.ListOf(migration.Models(), ", ")))
	case err != nil:
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{CpuModel: &model}}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(cpuInfo(m)), nil
}

// cpuInfo returns the CPU model that VMs get, and which nodes support it.
func cpuInfo(m *member.Member) (out *apipb.ClusterCpuResponse) {
	m.DB.View(func(s *pb.State) { out = answer.CPU(s) })
	return out
}
