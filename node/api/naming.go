package api

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/node/agent"
)

// naming is an interceptor that replaces the names in requests, in any letter case, with their spelling in
// the cluster.
type naming struct{ h *API }

// resolve resolves the names in one request. If a name is unknown it retries after a barrier, because the
// local replica may be stale.
func (n naming) resolve(ctx context.Context, request any) error {
	msg, is := request.(proto.Message)
	m, err := n.h.member()
	if !is || err != nil {
		return nil // the handler reports that this node is not in a cluster, or needs no names
	}
	known, err := m.Agent.Resolve(msg)
	if err == nil && !known && m.Raft != nil {
		waited, cancel := context.WithTimeout(ctx, agent.CurrentTimeout)
		defer cancel()
		if m.Barrier(waited) == nil {
			_, err = m.Agent.Resolve(msg)
		}
	}
	if err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	switch r := msg.(type) {
	case *apipb.VmCreateRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmAddRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmShowRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmDeleteRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmTemplateRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmCloneRequest:
		r.Name, r.NewName = m.MachineNamed(ctx, r.Name), m.MachineNamed(ctx, r.NewName)
	case *apipb.VmMediumRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	case *apipb.VmChangeRequest:
		r.Name = m.MachineNamed(ctx, r.Name)
	}
	return nil
}

// WrapUnary implements connect.Interceptor.
func (n naming) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if err := n.resolve(ctx, r.Any()); err != nil {
			return nil, err
		}
		return next(ctx, r)
	}
}

// WrapStreamingClient implements connect.Interceptor.
func (naming) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// WrapStreamingHandler implements connect.Interceptor.
func (n naming) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		return next(ctx, &namedConn{StreamingHandlerConn: conn, ctx: ctx, naming: n})
	}
}

// namedConn resolves the names in the first request of a stream. Later requests carry only data.
type namedConn struct {
	connect.StreamingHandlerConn
	ctx    context.Context
	naming naming
	begun  bool
}

// Receive implements connect.StreamingHandlerConn.
func (c *namedConn) Receive(msg any) error {
	if err := c.StreamingHandlerConn.Receive(msg); err != nil || c.begun {
		return err
	}
	c.begun = true
	return c.naming.resolve(c.ctx, msg)
}
