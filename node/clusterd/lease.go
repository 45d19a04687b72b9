package clusterd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/access"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/node/member/handler"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// leases handles the nodes' lease renewals while this node is the leader.
type leases struct {
	m *part

	mu     sync.Mutex
	leases *cluster.Leases
}

var _ keeperpbconnect.LeaseServiceHandler = (*leases)(nil)

func newLeases(m *part) *leases {
	return &leases{m: m, leases: cluster.NewLeases(m.defaultProfile)}
}

// leadership converts a replica's status to a cluster.Leadership.
func leadership(st consensus.Status) cluster.Leadership {
	return cluster.Leadership{
		Leads: st.IsLeader, Term: st.Term, Applied: st.Applied, Commit: st.Commit, Since: st.LeaderSince, LastQuorum: st.LastQuorum,
	}
}

// Renew implements the service.
func (l *leases) Renew(ctx context.Context, r *connect.Request[keeperpb.RenewRequest]) (*connect.Response[keeperpb.RenewResponse], error) {
	if peer := access.CallerOf(ctx).Node; peer != r.Msg.NodeId {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf("node %d requested the lease of node %d", peer, r.Msg.NodeId))
	}
	if r.Msg.ClusterId != l.m.id.ClusterID {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("this node belongs to another cluster"))
	}
	p := l.m.timings().Short
	ctx, cancel := context.WithTimeout(ctx, p.LeaseBeat)
	defer cancel()
	for {
		changed := l.m.raft.Changed()
		st := l.m.leaderStatus()
		leader := l.m.LeaderNode()
		res := l.decideRenewal(st, leader, r.Msg)
		if res.Granted || ctx.Err() != nil || !p.HoldsRenewal(time.Now(), leadership(st), l.m.transport.Heard()[leader]) {
			return connect.NewResponse(res), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// decideRenewal decides a renewal request; leader is the ID of the leading node. The leases are locked before the
// database is read. So a controller that sees a node as down also sees every renewal that was granted by an earlier state.
func (l *leases) decideRenewal(st consensus.Status, leader uint64, q *keeperpb.RenewRequest) *keeperpb.RenewResponse {
	now := time.Now()
	res := &keeperpb.RenewResponse{}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.m.db.View(func(s *pb.State) {
		a := l.leases.Renew(now, leadership(st), s, q.NodeId, q.NodeEpoch)
		l.leases.NoteDiskFault(q.NodeId, q.DiskFault)
		res.Granted, res.Reason = a.Reason == "", a.Reason
		res.LeaderAddrs = cluster.Endpoints(s, s.Nodes[leader], s.Nodes[leader].GetApiPort())
		switch {
		case res.Granted:
			res.AgeMs, res.LeaseMs = a.Age.Milliseconds()+1, a.Lease.Milliseconds()
		case !st.IsLeader && len(res.LeaderAddrs) > 0:
			res.LeaderAddr = res.LeaderAddrs[0]
		}
	})
	return res
}

// heard returns when each node was last heard from, as input for the controller. Call it after the view of the
// database has begun: see decideRenewal.
func (l *leases) heard(term uint64, nodes []uint64) map[uint64]cluster.Heard {
	raft := l.m.transport.Heard()
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[uint64]cluster.Heard{}
	for _, id := range nodes {
		out[id] = l.leases.Heard(term, id, raft[id])
	}
	return out
}

// nodeLeases forwards lease renewals to the node's current membership.
type nodeLeases struct{ n *Node }

// Renew implements keeperpbconnect.LeaseServiceHandler.
func (l nodeLeases) Renew(
	ctx context.Context, r *connect.Request[keeperpb.RenewRequest],
) (*connect.Response[keeperpb.RenewResponse], error) {
	m := l.n.current()
	if m == nil {
		return nil, handler.ErrUnjoined
	}
	return m.leases.Renew(ctx, r)
}
