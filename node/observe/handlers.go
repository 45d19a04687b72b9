// Package observe handles the API requests that report on the cluster: its status, events, record, load and history, its logs, and
// notifications.
//
// node/api embeds its handlers. The packages below it collect and store the data, and node/clusterd runs them.
//
// Caveats: each node has its own copy of the record and of the history, and a request is served from that copy.
package observe

import (
	"quorate/node/agent"
	"quorate/node/member/handler"
	"quorate/node/observe/history"
	"quorate/node/observe/record"
)

// History has this node's copy of the history of load.
type History interface {
	// Store returns nil while the node is in no cluster.
	Store() *history.Store
}

// Handlers implement the rpcs of apipb that report on the cluster.
type Handlers struct {
	member    handler.Membership
	server    *agent.Server
	record    *record.Recorder
	history   History
	vmTraffic trafficMeter
}

// New returns the handlers of a node.
func New(joined handler.Membership, server *agent.Server, recorder *record.Recorder, history History) *Handlers {
	return &Handlers{member: joined, server: server, record: recorder, history: history}
}
