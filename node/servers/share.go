package servers

import (
	"context"
	"path/filepath"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
)

// ProbeShare implements the service.
func (h *Handlers) ProbeShare(
	ctx context.Context, r *connect.Request[apipb.ProbeShareRequest],
) (*connect.Response[apipb.ProbeShareResponse], error) {
	if !strings.HasPrefix(filepath.Base(r.Msg.Folder), "quorate-witness-") {
		return nil, rpcerr.Invalid(catalog.NotAWitnessDirectory.Err(r.Msg.Folder))
	}
	ctx, cancel := context.WithTimeout(ctx, agent.OpenTimeout)
	defer cancel()
	res := &apipb.ProbeShareResponse{}
	if err := h.server.Share(r.Msg.Folder, r.Msg.ClusterId).Probe(ctx); err != nil {
		res.Error = err.Error()
	}
	return connect.NewResponse(res), nil
}
