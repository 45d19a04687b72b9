package servers

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// QuorumForce implements the service.
func (h *Handlers) QuorumForce(
	ctx context.Context, r *connect.Request[apipb.QuorumForceRequest],
) (*connect.Response[apipb.QuorumForceResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	switch {
	case s.Cluster == nil:
		return nil, connect.NewError(connect.CodeFailedPrecondition,
			catalog.ForceWithoutDatabase.Err())
	case m.Standing().Stands() && m.Barrier(ctx) == nil:
		return nil, connect.NewError(connect.CodeFailedPrecondition, catalog.ForceWithQuorum.Err())
	}
	reached, newer := m.Survivors(ctx)
	if newer != "" {
		return nil, rpcerr.Refused(catalog.NewerDatabaseElsewhere.Err(newer))
	}
	res := &apipb.QuorumForceResponse{ClusterName: s.Cluster.Name, Warnings: cluster.ForceWarnings(s, m.ID.NodeID, reached)}
	if r.Msg.ClusterName == "" {
		res.Warnings = append(res.Warnings, earlierForceWarnings(ctx, m)...)
		return connect.NewResponse(res), nil
	}
	if !strings.EqualFold(r.Msg.ClusterName, s.Cluster.Name) {
		return nil, rpcerr.Invalid(catalog.WrongClusterName.Err(s.Cluster.Name, r.Msg.ClusterName))
	}
	if err := h.Node.Force(m); err != nil {
		return nil, err
	}
	res.Done = true
	return connect.NewResponse(res), nil
}

// earlierForceWarnings says what the shared storage shows of a force on another node.
func earlierForceWarnings(ctx context.Context, m *member.Member) (warnings []string) {
	stored, unread := m.StoredIncarnation(ctx)
	if stored > m.Incarnation {
		warnings = append(warnings, catalog.ForcedElsewhereBefore.With().String())
	}
	if len(unread) > 0 {
		warnings = append(warnings, catalog.ForceWithoutStorage.With(message.ListOf(unread, ", ")).String())
	}
	return warnings
}
