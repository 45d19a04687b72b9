package member

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
)

// CallOn makes a call, such as NodeServiceClient.GrowVolume, on a node, which may be this one.
func (m *Member) CallOn[Request, Response any](
	ctx context.Context, node uint64,
	call func(apipbconnect.NodeServiceClient, context.Context, *connect.Request[Request]) (*connect.Response[Response], error), q *Request,
) (*Response, error) {
	var service apipbconnect.NodeServiceClient = m.Local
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
