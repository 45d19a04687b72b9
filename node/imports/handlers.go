// Package imports handles the API requests that import VMs from other hypervisors, and those that rehearse an import.
//
// node/api embeds its handlers. The packages below it do the work: vmimport imports one VM, estate many, and rehearsal boots a VM without
// importing it.
//
// Caveats: the report of a rehearsal is stored on the node that ran it, so the other nodes forward requests for it.
package imports

import (
	"quorate/node/agent/fill"
	"quorate/node/imports/estate"
	"quorate/node/imports/rehearsal"
	"quorate/node/imports/vmimport"
	"quorate/node/member/handler"
)

// Handlers implement the rpcs of apipb for imports and rehearsals.
type Handlers struct {
	// Rehearsals has this node's rehearsals. The caller of New runs it.
	Rehearsals rehearsal.Node

	member    handler.Membership
	beginCopy vmimport.Meter
	sources   fill.Imports
	readings  estate.Readings
}

// New returns the handlers of a node.
func New(joined handler.Membership, beginCopy vmimport.Meter) *Handlers {
	return &Handlers{member: joined, beginCopy: beginCopy}
}

// Estates returns the handlers for the import of many VMs.
func (h *Handlers) Estates() estate.Handlers {
	return estate.Handlers{Member: h.member.AfterBarrier, Readings: &h.readings}
}
