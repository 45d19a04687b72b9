package api

import (
	"context"
	"errors"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/internal/rpcerr"
)

// QuorumForce implements the service.
func (h *API) QuorumForce(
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
			errors.New("this node has no copy of the database: force quorum on another node"))
	case m.Standing().Stands() && m.Barrier(ctx) == nil:
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("the cluster has quorum: there is nothing to force"))
	}
	reached, newer := m.Survivors(ctx)
	if newer != "" {
		return nil, rpcerr.Refusedf("%s is reachable and has a newer copy of the database than this node: force quorum there", newer)
	}
	res := &apipb.QuorumForceResponse{ClusterName: s.Cluster.Name, Warnings: cluster.ForceWarnings(s, m.ID.NodeID, reached)}
	if r.Msg.ClusterName == "" {
		return connect.NewResponse(res), nil
	}
	if !strings.EqualFold(r.Msg.ClusterName, s.Cluster.Name) {
		return nil, rpcerr.Invalidf("this is cluster %s, not %q: nothing was done", s.Cluster.Name, r.Msg.ClusterName)
	}
	if err := h.Force(m); err != nil {
		return nil, err
	}
	res.Done = true
	return connect.NewResponse(res), nil
}
