package servers

import (
	"context"
	"net"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
)

// openEnrolment opens the enrolment of a new node, with its enrolment line or, given only a name or address,
// with the shared key.
func (h *Handlers) openEnrolment(ctx context.Context, spec string) (*peer.Node, error) {
	line := trust.Line{Name: spec, Address: spec}
	if trust.IsLine(spec) {
		var err error
		if line, err = trust.ParseLine(spec); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
	} else {
		key, err := trust.LoadEnrollKey(h.server.Opt.EnrollKeyPath())
		if err != nil {
			return nil, err
		}
		if key == nil {
			return nil, rpcerr.Invalid(catalog.HostNameWithoutKey.Err(spec, h.server.Opt.EnrollKeyPath()))
		}
		line.Secret = key
		if _, _, err := net.SplitHostPort(spec); err != nil {
			port, _ := h.server.Opt.APIPort()
			line.Address = net.JoinHostPort(spec, strconv.Itoa(port))
		}
	}
	r, err := peer.Open(ctx, line)
	if err != nil {
		return nil, catalog.NodeAtAddressWithCause.Err(line.Name, line.Address, err)
	}
	return r, nil
}
