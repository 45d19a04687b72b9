// Package member has the operations and queries that the handlers of several subjects share, such as finding a VM or
// claiming a disk. Many of them propose several commands and wait for their effect.
//
// The rule for what belongs where: each subject, such as node/vms, has its RPC handlers and the operations that only they
// use. member has the rest, and knows no RPC envelope of a caller.
//
// The handlers and node/clusterd call this package. It decides nothing that package cluster decides: the
// database may refuse any command, and the steps done until then are undone or reported.
//
// Caveats: the local replica may be stale. Call Barrier before a read that must be current.
package member

import (
	"context"
	"net/http"
	"sync"

	"go.uber.org/zap"

	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/localdb"
	"quorate/quorum"
	"quorate/quorum/witness"
)

// Replicator is the part of the interface to consensus that a member shares with its agent. agent.Cluster describes the methods.
type Replicator interface {
	Propose(ctx context.Context, cmd *pb.Command) (*pb.Result, error)
	Barrier(ctx context.Context) error
	RemoteTo(node uint64) (r *peer.Node, done func(), err error)
}

// Cluster is the rest of the member's interface to consensus.
type Cluster interface {
	// LeaderNode returns the leader's node ID, or 0.
	LeaderNode() uint64
	// Votes and Standing return the status of the votes as this node sees it.
	Votes() localdb.Votes
	Standing() quorum.Standing
	// WitnessHost returns the node that hosts a witness, or 0.
	WitnessHost(voter uint64) uint64
	// Gossips returns nil if a node responds over UDP at an address, host:port.
	Gossips(ctx context.Context, address string) error
	// HTTPTo returns an HTTP client and the base URL for another node, for streams and other services.
	HTTPTo(node uint64) (*http.Client, string, error)
	// Locate makes this node use a new address for another node, once that node has responded there.
	Locate(ctx context.Context, node uint64, name, address string) error
}

// Witnesses reports on the witnesses that this node hosts or could host.
type Witnesses interface {
	Status(voter uint64) witness.Status
}

// Keys holds the keys that were created on this node and that other nodes have yet to fetch.
type Keys interface {
	// Hold keeps the key of a new CA until the signing nodes have fetched it.
	Hold(a *trust.Authority)
	// Held returns the CA with this certificate, or nil.
	Held(cert []byte) *trust.Authority
	// MadeGossip returns the gossip key with this hash, or nil.
	MadeGossip(hash []byte) []byte
}

// Member is a node's running membership in its cluster.
type Member struct {
	Replicator
	Cluster
	// Agent runs this node's VMs and resources, and knows what only this node has.
	Agent  *agent.Agent
	Server *agent.Server
	ID     *trust.Identity
	DB     *localdb.Database
	Log    *zap.Logger
	// Ctx is cancelled when the membership ends.
	Ctx context.Context
	// Incarnation is the cluster's incarnation, which grows when quorum is forced.
	Incarnation uint64
	Raft        *consensus.Replica
	Witness     Witnesses
	Keys        Keys
	// Local is this node's own API.
	Local apipbconnect.NodeServiceHandler

	claiming agent.Lanes // the disks that this node is preparing
	growing  sync.Mutex  // held while a running VM gets memory or vCPUs
	placing  sync.Mutex  // held from the choice of a node for a start until that start is committed
}

// New returns the member whose identity, replica and lifetime are those of an agent. The caller sets the other exported fields.
func New(a *agent.Agent) *Member {
	return &Member{Replicator: a.Cluster, Agent: a, Server: a.Server, ID: a.ID, DB: a.DB, Log: a.Log, Ctx: a.Ctx}
}
