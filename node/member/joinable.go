package member

import (
	"context"
	"errors"
	"net"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
	"quorate/node/member/reach"
)

// Joinable checks, before a server is added, that its clusterd and this node's can reach each other.
func (m *Member) Joinable(ctx context.Context, o *Enrollee) error {
	var theirs, ours []string
	var port uint64
	m.DB.View(func(s *pb.State) {
		ours, port = peer.HostsOf(s.Nodes[m.ID.NodeID].GetAddresses()), s.Nodes[m.ID.NodeID].GetApiPort()
	})
	for _, a := range o.About.Addresses {
		theirs = append(theirs, a.Host)
	}
	unreached := func(from, to string, port uint64, err error) error {
		return rpcerr.Refused(catalog.NodesCannotConnect.Err(from, to, port, o.Name, err))
	}
	var results []*apipb.Reached
	for _, a := range endpoints(theirs, uint64(o.About.ApiPort)) {
		results = append(results, reach.Try(ctx, a))
	}
	if err := anyReached(results); err != nil {
		return unreached(m.ID.NodeName, o.Name, uint64(o.About.ApiPort), err)
	}
	addrs := endpoints(ours, port)
	if len(addrs) == 0 {
		return nil
	}
	res, err := o.Reach(ctx, connect.NewRequest(&apipb.ReachRequest{Addresses: addrs}))
	if err != nil {
		return err
	}
	if err := anyReached(res.Msg.Results); err != nil {
		return unreached(o.Name, m.ID.NodeName, port, err)
	}
	return nil
}

// endpoints joins each host with a port. It returns nil if port is 0, as for a version that does not report
// its port.
func endpoints(hosts []string, port uint64) (out []string) {
	for _, host := range hosts[:min(len(hosts), reach.MaxAddresses)] {
		if port != 0 {
			out = append(out, net.JoinHostPort(host, strconv.FormatUint(port, 10)))
		}
	}
	return out
}

// anyReached returns nil if any address was reached, because a node may have networks that others lack.
func anyReached(results []*apipb.Reached) error {
	var errs []error
	for _, r := range results {
		if r.Ok {
			return nil
		}
		errs = append(errs, errors.New(r.Error))
	}
	return errors.Join(errs...)
}
