// Package api is what clusterd answers: it looks who asks and for what, has it done, and turns
// what came of it into messages.
//
// It is called by cluster/node, which serves it on the node's TLS port and on a socket for root.
// Who may call what stands beside each rpc in the .proto, and package access applies it; what a
// call may do beyond that is asked here (privileged). What takes several steps is cluster/member's,
// what the answers look like is cluster/answer's.
//
// Traps: a handler may run on a node that is in no cluster, or whose part in it has just ended.
package api

import (
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/keeper/keeperpb/keeperpbconnect"
	"quorate/cluster/member"
	"quorate/cluster/peer"
	"quorate/cluster/protect"
	"quorate/cluster/site"
	"quorate/cluster/trust"
)

// Node is the clusterd that is asked.
type Node interface {
	// Joined is its part in its cluster, or why it has none now. Both are nil where it is in no cluster.
	Joined() (*member.Member, error)
	// Found makes it the first and only member of a new cluster, whose database is of that format.
	Found(ctx context.Context, name string, format uint32) error
	// Join makes it the member that another one says that it is.
	Join(ctx context.Context, r *apipb.JoinRequest) error
	// Force makes its state that of a new incarnation of the cluster, where it is m still.
	Force(m *member.Member) error
	// Leave makes it a node that is in no cluster. It is the last node of m's.
	Leave(m *member.Member)
}

// Config is what the API is made of.
type Config struct {
	Node
	*agent.Server
	Self      *trust.Self
	Enrolment *peer.Enrolment
	// Leases answers the nodes' questions for their lease.
	Leases keeperpbconnect.LeaseServiceHandler
	// Console is set before the first request.
	Console Console
}

// API implements the services of apipb.
type API struct {
	Config
	*protect.Handlers
	*site.Sites
	// instance tells this process from every other clusterd, also from one with the same
	// identity on a copy of this server.
	instance    string
	validations slots
	copies      imageCopies
	recent      struct {
		sync.Mutex
		facts *pb.NodeFacts // guarded by the mutex, as at
		at    time.Time
	}
}

// New makes the API of a node.
func New(conf Config) *API {
	h := &API{Config: conf, instance: uuid.NewString(), validations: make(slots, maxValidations)}
	h.Handlers, h.Sites = protect.New(h.member, h.VmAdd), site.New(h.member, h)
	return h
}
