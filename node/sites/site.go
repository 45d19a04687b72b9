// Package sites implements this cluster's side of VM replication to other sites: it enrols peer clusters,
// exchanges replication status with them, stores the restore points that they send, and fails VMs over.
//
// node/api embeds its handlers, and node/clusterd passes it the connections of peers. node/agent/backupjob
// sends the restore points, as backups to a special target. The database decides which cluster may run a VM
// (cluster/backup_replica_role.go).
//
// Caveats: any node may receive a restore point, because they are stored on a shared volume. The settings in
// a restore point come from another cluster, so the resulting VM may use only files that a remote API request
// could give it.
package sites

import (
	"context"
	"errors"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// Sites implements the rpcs of apipb whose names begin with Replica or Peer, and serves peers.
type Sites struct {
	member func() (*member.Member, error)

	mu sync.Mutex
	// busy has a channel for each VM whose restore points this node is writing or removing. It is closed when
	// that work ends.
	busy map[string]chan struct{}
}

// New returns the Sites of a node. joined returns the node's membership, or an error if it has none.
func New(joined func() (*member.Member, error)) *Sites {
	return &Sites{member: joined, busy: map[string]chan struct{}{}}
}

// current returns this node's membership, once its replica is up to date.
func (h *Sites) current(ctx context.Context) (*member.Member, error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	return m, m.Barrier(ctx)
}

// lockPoints takes the node-local lock for writing or removing a VM's restore points.
func (h *Sites) lockPoints(ctx context.Context, machine string) (release func(), err error) {
	for {
		h.mu.Lock()
		other := h.busy[machine]
		if other == nil {
			mine := make(chan struct{})
			h.busy[machine] = mine
			h.mu.Unlock()
			return func() {
				h.mu.Lock()
				defer h.mu.Unlock()
				delete(h.busy, machine)
				close(mine)
			}, nil
		}
		h.mu.Unlock()
		select {
		case <-other:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func invalid(err error) error { return connect.NewError(connect.CodeInvalidArgument, err) }

// errorMessage is the text of an error without the code of the API before it.
func errorMessage(err error) message.Text {
	if coded := new(connect.Error); errors.As(err, &coded) {
		return rpcerr.TextOf(coded)
	}
	return message.OfError(err)
}

// peerNamed returns a copy of a peer, or of the only one for an empty name.
func peerNamed(m *member.Member, name string) (p *pb.Peer, err error) {
	m.DB.View(func(s *pb.State) {
		for _, have := range s.Peers {
			if have.Name == name || name == "" && len(s.Peers) == 1 {
				p = proto.CloneOf(have)
			}
		}
		switch {
		case p != nil:
		case len(s.Peers) == 0:
			err = rpcerr.Refused(catalog.NoPeer.Err())
		case name == "":
			err = invalid(catalog.PeerAmbiguous.Err())
		default:
			err = rpcerr.NotFound(catalog.NoSuchPeer.Err(name))
		}
	})
	return p, err
}

// replicaOf returns copies of the records of a replicated VM and of its peer.
func replicaOf(m *member.Member, machine string) (r *pb.Replica, p *pb.Peer, err error) {
	m.DB.View(func(s *pb.State) {
		r = proto.CloneOf(s.Replicas[machine])
		p = proto.CloneOf(s.Peers[r.GetPeer()])
	})
	if p == nil || r.Role == pb.ReplicaRole_REPLICA_ROLE_ENDED {
		return nil, nil, rpcerr.NotFound(catalog.NotReplicated.Err(machine))
	}
	return r, p, nil
}

// standings returns the replication status of the VMs that are replicated with a peer.
func standings(m *member.Member, peer string) (out []*pb.ReplicaStanding) {
	m.DB.View(func(s *pb.State) { out = cluster.Standings(s, peer) })
	return out
}
