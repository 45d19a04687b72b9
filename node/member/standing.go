package member

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/link/peer"
)

// StandingOf asks another node whether this node is a member, and for that node's own log position.
func (m *Member) StandingOf(ctx context.Context, id uint64) (*apipb.StandingResponse, error) {
	r, done, err := m.RemoteTo(id)
	if err != nil {
		return nil, err
	}
	defer done()
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	res, err := r.Standing(ctx, connect.NewRequest(&apipb.StandingRequest{Node: m.ID.NodeID}))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
