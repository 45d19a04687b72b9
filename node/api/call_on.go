package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
)

// nodeService is implemented by this node's API and by the client for another node.
type nodeService = apipbconnect.NodeServiceClient

// callOn makes a call, such as nodeService.GrowVolume, on a node, which may be this one.
func callOn[Request, Response any](
	ctx context.Context, h *API, node uint64,
	call func(nodeService, context.Context, *connect.Request[Request]) (*connect.Response[Response], error), q *Request,
) (*Response, error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	var service nodeService = h
	if node != m.ID.NodeID {
		remote, done, err := m.RemoteTo(node)
		if err != nil {
			return nil, err
		}
		defer done()
		service = remote
	}
	res, err := call(service, ctx, connect.NewRequest(q))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
