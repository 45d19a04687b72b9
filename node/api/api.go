// Package api is the door to clusterd's RPC handlers: it routes a request, authorizes and limits it, and records it.
//
// The rule for what belongs where: each subject has its handlers in its own package, such as node/vms or node/storage, and API embeds
// them. No handler calls another. node/member has the operations and queries that several subjects share, and knows no RPC envelope of a
// caller. node/provision has the procedure that puts a VM on a volume. cluster/answer converts the database's state into response messages.
//
// node/clusterd serves this API on the node's TLS port and on a socket for root. The .proto states beside each
// rpc which roles may call it, and package access enforces that. Checks that depend on the contents of a
// request are made here (see privileged).
//
// Caveats: a handler may run on a node that is not in a cluster, or whose membership has just ended.
package api

import (
	"connectrpc.com/connect"

	"quorate/cluster/trust"
	"quorate/internal/bounded"
	"quorate/node/agent"
	"quorate/node/backups"
	"quorate/node/imports"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/member/handler"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/node/observe"
	"quorate/node/observe/record"
	"quorate/node/provision/quota"
	"quorate/node/servers"
	"quorate/node/servers/consolecert"
	"quorate/node/servers/images"
	"quorate/node/servers/networks"
	"quorate/node/servers/upkeep"
	"quorate/node/sites"
	"quorate/node/storage"
	"quorate/node/users"
	"quorate/node/users/signin"
	"quorate/node/vms"
)

// Node is the clusterd that serves the API.
type Node interface {
	servers.Node
	// Joined returns the node's running membership, or the reason why it is not running. Both are nil if the
	// node is not in a cluster.
	Joined() (*member.Member, error)
}

// Config holds the dependencies of the API.
type Config struct {
	Node      Node
	Server    *agent.Server
	Self      *trust.Self
	Enrolment *peer.Enrolment
	// Leases serves the nodes' lease requests.
	Leases keeperpbconnect.LeaseServiceHandler
	// Quotas has the reservations of the calls in progress. The caller of New runs its Sweep.
	Quotas *quota.Keeper
	// SignIn checks the passwords of users.
	SignIn *signin.Service
	// Record gets the calls of users.
	Record *record.Recorder
	// History has this node's copy of the history of load.
	History observe.History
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
	vmHandlers
	*sites.Sites
	backupHandlers
	importHandlers
	serverHandlers
	storageHandlers
	userHandlers
	observeHandlers

	conf    Config
	member  handler.Membership
	streams bounded.Allowances
}

// A struct cannot embed two types with the same name, so each subject's Handlers is wrapped in a type with a name of its own.
type (
	vmHandlers      struct{ *vms.Handlers }
	backupHandlers  struct{ *backups.Handlers }
	importHandlers  struct{ *imports.Handlers }
	serverHandlers  struct{ *servers.Handlers }
	storageHandlers struct{ *storage.Handlers }
	userHandlers    struct{ *users.Handlers }
	observeHandlers struct{ *observe.Handlers }
)

// New returns the API of a node.
func New(conf Config) *API {
	if conf.Quotas == nil {
		conf.Quotas = &quota.Keeper{}
	}
	if conf.Networks == nil {
		conf.Networks = &networks.Local{Joined: func() (*member.Member, error) { return conf.Node.Joined() }}
	}
	if conf.Appliance == nil {
		conf.Appliance = images.New("", "", func() (*member.Member, error) { return conf.Node.Joined() })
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
	h, copies := &API{conf: conf, member: membershipOf(conf.Node)}, &vms.ImageCopies{}
	h.vmHandlers.Handlers = vms.New(h.member, copies, checkGuestOutput)
	h.backupHandlers.Handlers = backups.New(h.member)
	h.Sites = sites.New(h.member)
	h.importHandlers.Handlers = imports.New(h.member, copies.BeginTask)
	h.serverHandlers.Handlers = servers.New(h.member, conf.Server, servers.Config{
		Node: conf.Node, Local: h, Self: conf.Self, Enrolment: conf.Enrolment, SignIn: conf.SignIn,
		Networks: conf.Networks, Appliance: conf.Appliance, Upkeep: conf.Upkeep, Acme: conf.Acme,
	})
	h.storageHandlers.Handlers = storage.New(h.member, conf.Server)
	h.userHandlers.Handlers = users.New(h.member, conf.Server, conf.Enrolment, conf.SignIn)
	h.observeHandlers.Handlers = observe.New(h.member, conf.Server, conf.Record, conf.History)
	return h
}

// membershipOf gives the reasons why a node has no membership their RPC codes.
func membershipOf(n Node) handler.Membership {
	return func() (*member.Member, error) {
		m, fault := n.Joined()
		switch {
		case m != nil:
			return m, nil
		case fault != nil:
			return nil, connect.NewError(connect.CodeUnavailable, fault)
		}
		return nil, handler.ErrUnjoined
	}
}
