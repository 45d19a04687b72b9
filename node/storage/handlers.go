// Package storage handles the API requests for the SAN, disks and shared volumes, and finds what needs an object before it is removed.
//
// node/api embeds its handlers. node/servers calls it when a cluster is created, restored or destroyed, and node/vms before an image is
// removed.
//
// Caveats: a volume may hang, so what is stored on volumes is read with a timeout, and a result names the volumes that were not read.
package storage

import (
	"quorate/node/agent"
	"quorate/node/member/handler"
)

// Handlers implement the rpcs of apipb for the SAN, disks and volumes.
type Handlers struct {
	member handler.Membership
	server *agent.Server
}

// New returns the handlers of a node.
func New(joined handler.Membership, server *agent.Server) *Handlers {
	return &Handlers{member: joined, server: server}
}
