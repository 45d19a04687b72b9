package clusterd

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/node/observe/record"
)

// recordMembership returns this membership as the recorder needs it.
func (m *part) recordMembership() record.Membership {
	return record.Membership{
		ClusterID: m.id.ClusterID, Node: m.id.NodeID, DB: m.db, Barrier: m.Barrier, Connect: m.recordPeer,
		Leads: func() bool { return m.leaderStatus().IsLeader },
	}
}

// recordPeer keeps one connection to a node. After a failure it looks up the node's addresses again.
func (m *part) recordPeer(node uint64) (record.Peer, func()) {
	var client *http.Client
	var url string
	// During a flood of calls, compressing the responses would take CPU time that the calls need.
	uncompressed := connect.WithAcceptCompression("gzip", nil, nil)
	disconnect := func() {
		if client != nil {
			client.CloseIdleConnections()
			client = nil
		}
	}
	return func(ctx context.Context, r *apipb.RecordCopyRequest) (_ *apipb.RecordCopyResponse, err error) {
		if client == nil {
			if client, url, err = m.HTTPTo(node); err != nil {
				return nil, err
			}
		}
		res, err := apipbconnect.NewRecordServiceClient(client, url, uncompressed).RecordCopy(ctx, connect.NewRequest(r))
		if err != nil {
			disconnect()
			return nil, err
		}
		return res.Msg, nil
	}, disconnect
}

// endCopiesAtStop cancels the requests in which other nodes wait for entries when this node stops. The shutdown of the HTTP server
// would wait for them.
func (n *Node) endCopiesAtStop(services http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != apipbconnect.RecordServiceRecordCopyProcedure {
			services.ServeHTTP(w, r)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		go func() {
			select {
			case <-n.ended:
				cancel()
			case <-ctx.Done():
			}
		}()
		services.ServeHTTP(w, r.WithContext(ctx))
	})
}
