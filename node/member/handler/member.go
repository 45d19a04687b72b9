// Package handler has what the RPC handlers of all subjects share: access to the node's membership, questions about the caller, and the
// RPC codes of errors.
//
// node/api and the subjects that it embeds call it. Operations on the cluster do not belong here, but in node/member.
package handler

import (
	"context"
	"maps"
	"slices"
	"sync"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/member"
)

// ErrUnjoined is the error of most requests on a node that is not in a cluster.
var ErrUnjoined = connect.NewError(connect.CodeFailedPrecondition, catalog.NotInACluster.Err())

// Membership returns this node's running membership, or an error that explains why there is none. That is ErrUnjoined if the node is not in
// a cluster.
type Membership func() (*member.Member, error)

// Current returns this node's running membership, or nil.
func (joined Membership) Current() *member.Member {
	m, _ := joined()
	return m
}

// AfterBarrier returns this node's membership once its replica is current.
func (joined Membership) AfterBarrier(ctx context.Context) (*member.Member, error) {
	m, err := joined()
	if err != nil {
		return nil, err
	}
	if err := m.Barrier(ctx); err != nil {
		return nil, err
	}
	return m, nil
}

// Respond calls a function with this node's membership, and wraps the result in a response.
func (joined Membership) Respond[T any](answer func(*member.Member) (*T, error)) (*connect.Response[T], error) {
	m, err := joined()
	if err != nil {
		return nil, err
	}
	out, err := answer(m)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(out), nil
}

// ForOtherNodes calls a function for every other node concurrently, and waits for all calls.
func (joined Membership) ForOtherNodes(ask func(apipbconnect.ClusterServiceClient)) {
	m := joined.Current()
	if m == nil {
		return
	}
	var ids []uint64
	m.DB.View(func(s *pb.State) { ids = slices.Collect(maps.Keys(s.Nodes)) })
	var all sync.WaitGroup
	for _, id := range ids {
		if id == m.ID.NodeID {
			continue
		}
		all.Go(func() {
			c, done, err := m.ClusterOf(id)
			if err == nil {
				defer done()
				ask(c)
			}
		})
	}
	all.Wait()
}
