package servers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/link/peer"
	"quorate/node/member"
	"quorate/node/member/reach"
	"quorate/node/noded/keeperpb"
)

// keeperFault returns why this server's noded could not serve a cluster, as far as that can be checked
// beforehand. noded listens for other nodes only once it is in a cluster.
func (h *Handlers) keeperFault(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, agent.KeeperTimeout)
	defer cancel()
	res, err := h.server.Keeper().Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return fmt.Sprintf("its noded does not respond: start it, and see its log (%v)", err)
	}
	_, port, err := net.SplitHostPort(res.Msg.Listen)
	if have := strconv.Itoa(h.server.Opt.KeeperPort); err == nil && port != have {
		return fmt.Sprintf("its noded listens on port %s (`listen:` in noded.yaml), but its clusterd expects it on %s (`keeper-port:` in "+
			"clusterd.yaml): make them equal, and restart both", port, have)
	}
	return ""
}

// checkNoded refuses a server whose noded could not serve a cluster.
func checkNoded(d *apipb.NodeDescription) error {
	if d.KeeperFault == "" || d.Joined {
		return nil
	}
	return rpcerr.Refused(catalog.ServerUnfit.Err(d.Name, d.KeeperFault))
}

// checkJoinable checks, before a server is added, that its clusterd and this node's can reach each other.
func checkJoinable(ctx context.Context, m *member.Member, o *member.Enrollee) error {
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
