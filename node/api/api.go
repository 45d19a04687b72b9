// Package api is clusterd's RPC layer: it authorizes a request, executes it and builds the response.
//
// The rule for what belongs where: api has the RPC handlers, except those of backups and of replicas, which it embeds from
// node/backups and node/sites. No handler calls another. node/member has the operations and queries that handlers
// share, and knows no RPC envelope of a caller. node/provision has the procedure that puts a VM on a volume.
// cluster/answer converts the database's state into response messages.
//
// node/clusterd serves this API on the node's TLS port and on a socket for root. The .proto states beside each
// rpc which roles may call it, and package access enforces that. Checks that depend on the contents of a
// request are made here (see privileged).
//
// Caveats: a handler may run on a node that is not in a cluster, or whose membership has just ended.
package api

import (
	"context"
	"sync"
	"time"
	"uuid"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/bounded"
	"quorate/node/agent"
	"quorate/node/agent/fill"
	"quorate/node/backups"
	"quorate/node/imports/estate"
	"quorate/node/imports/rehearsal"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/observe/history"
	"quorate/node/observe/record"
	"quorate/node/provision/quota"
	"quorate/node/servers/consolecert"
	"quorate/node/servers/images"
	"quorate/node/servers/networks"
	"quorate/node/servers/upkeep"
	"quorate/node/sites"
	"quorate/node/users/signin"
)

// Node is the clusterd that serves the API.
type Node interface {
	// Joined returns the node's running membership, or the reason why it is not running. Both are nil if the
	// node is not in a cluster.
	Joined() (*member.Member, error)
	// Found makes the node the first member of a new cluster with the given database format.
	Found(ctx context.Context, name string, format uint32) error
	// Join makes the node the member that the request describes.
	Join(ctx context.Context, r *apipb.JoinRequest) error
	// Force starts a new incarnation of the cluster from the node's state, if m is still its membership.
	Force(m *member.Member) error
	// Leave removes the node, the last member of m's cluster, from that cluster.
	Leave(m *member.Member)
}

// Config holds the dependencies of the API.
type Config struct {
	Node
	*agent.Server
	Self      *trust.Self
	Enrolment *peer.Enrolment
	// Leases serves the nodes' lease requests.
	Leases keeperpbconnect.LeaseServiceHandler
	// Console is set before the first request.
	Console Console
	// Quotas has the reservations of the calls in progress. The caller of New runs its Sweep.
	Quotas *quota.Keeper
	// SignIn checks the passwords of users.
	SignIn *signin.Service
	// Record gets the calls of users.
	Record *record.Recorder
	// History has this node's copy of the history of load. Its Store is nil while the node is in no cluster.
	History interface{ Store() *history.Store }
	// Networks changes this server's networks.
	Networks *networks.Local
	// Appliance has this server's images and boot disks.
	Appliance *images.Server
	// Upkeep is this node's server, and Acme orders certificates. The caller of New runs both.
	Upkeep *upkeep.Server
	Acme   *consolecert.Responder
}

// API implements the services of apipb.
type API struct {
	Config
	*backups.Handlers
	*sites.Sites
	// Rehearsals has this node's rehearsals. The caller of New runs it.
	Rehearsals rehearsal.Node
	// instance distinguishes this process from every other clusterd, even one with the same identity on a
	// clone of this server.
	instance      string
	validations   slots
	streams       bounded.Allowances
	copies        imageCopies
	imports       fill.Imports
	readings      estate.Readings
	uploads       uploadTasks
	vmTraffic     trafficMeter
	confirmations confirmations
	recent        struct {
		sync.Mutex
		facts *pb.NodeFacts // facts and at are guarded by the mutex
		at    time.Time
	}
}

// New returns the API of a node.
func New(conf Config) *API {
	if conf.Quotas == nil {
		conf.Quotas = &quota.Keeper{}
	}
	if conf.Networks == nil {
		conf.Networks = &networks.Local{Joined: func() (*member.Member, error) { return conf.Joined() }}
	}
	if conf.Appliance == nil {
		conf.Appliance = images.New("", "", func() (*member.Member, error) { return conf.Joined() })
	}
	if conf.Upkeep == nil {
		conf.Upkeep = &upkeep.Server{}
	}
	if conf.Acme == nil {
		conf.Acme = &consolecert.Responder{}
	}
	if conf.Record == nil {
		conf.Record = record.NewRecorder("", "") // it joins no cluster, and so writes nothing
	}
	h := &API{Config: conf, instance: uuid.New().String(), validations: make(slots, maxValidations)}
	h.Handlers = backups.New(h.member)
	h.Sites = sites.New(h.member)
	return h
}
