package clusterd

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
)

// resolveInterval is how often the names of nodes that are unreachable at their recorded addresses are
// resolved.
const resolveInterval = 10 * time.Second

// reportFoundInterval is how often this node checks whether it has found a node that others may not reach.
const reportFoundInterval = 2 * time.Second

// whereabouts holds node addresses that are not in the database. If all servers get new addresses while they
// are off, some must find each other before a majority can record the change. These addresses are used until
// the node responds at a recorded address again. Its certificate proves its identity.
type whereabouts struct {
	mu sync.Mutex
	// hosts holds the latest addresses by node and by source. It is guarded by mu.
	hosts map[uint64]map[string][]string
}

// The sources of an address.
const (
	cameFrom = "it connected from there"
	resolved = "its name resolves to it"
	toldBy   = "an administrator set it"
)

// set records the addresses of a node from one source: hosts, or host:port if an administrator gave them.
func (w *whereabouts) set(node uint64, how string, hosts ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hosts == nil {
		w.hosts = map[uint64]map[string][]string{}
	}
	if w.hosts[node] == nil {
		w.hosts[node] = map[string][]string{}
	}
	w.hosts[node][how] = hosts
}

// addresses returns the addresses of a node as host:port. An address on a network that is excluded from cluster use
// is returned only if an administrator gave it.
func (w *whereabouts) addresses(s *pb.State, node *pb.Node) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for _, how := range slices.Sorted(maps.Keys(w.hosts[node.Id])) {
		for _, addr := range w.hosts[node.Id][how] {
			if how != toldBy {
				if onExcludedNetwork(s, addr) {
					continue
				}
				addr = net.JoinHostPort(addr, strconv.FormatUint(node.ApiPort, 10))
			}
			if !slices.Contains(out, addr) {
				out = append(out, addr)
			}
		}
	}
	return out
}

// onExcludedNetwork reports whether a host is on a network that is excluded from cluster use while another network is
// available. If there is only one network, it is used even if it leads to the SAN (cluster.Addresses).
func onExcludedNetwork(s *pb.State, host string) bool {
	there, another := false, false
	for _, n := range s.Networks {
		if n.Role != pb.NetworkRole_NETWORK_ROLE_NONE {
			another = true
		} else if cluster.OnNetwork(n.Subnet, host) {
			there = true
		}
	}
	return there && another
}

// lostAfter returns the longest time for which a healthy node may be silent to another node. Followers hear
// from each other less often than from the leader, and the interval grows with the cluster size.
func (m *part) lostAfter() time.Duration {
	return max(m.timings().Long.Dead, 4*m.transport.Idle())
}

// peers returns the raft addresses of each node: those in the database and, if the node responds at none of
// them, any other known addresses.
func (m *part) peers(s *pb.State, heard map[uint64]map[string]time.Time) map[uint64][]string {
	out := map[uint64][]string{}
	since := time.Now().Add(-m.lostAfter())
	for id, node := range s.Nodes {
		known := cluster.Endpoints(s, node, node.ApiPort)
		out[id] = known
		if id == m.id.NodeID || slices.ContainsFunc(known, func(addr string) bool { return heard[id][addr].After(since) }) {
			continue
		}
		for _, addr := range m.whereabouts.addresses(s, node) {
			if !slices.Contains(known, addr) {
				out[id] = append(out[id], addr)
			}
		}
	}
	return out
}

// findLost searches for nodes that do not respond at their recorded addresses, by resolving their names in
// DNS or /etc/hosts. An address found by any means is recorded in the database for the other nodes, once
// there is quorum.
func (m *part) findLost() {
	resolve, tell := time.NewTicker(resolveInterval), time.NewTicker(reportFoundInterval)
	defer resolve.Stop()
	defer tell.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-resolve.C:
			m.resolveLost()
		case <-tell.C:
			m.reportFoundAddresses()
		}
	}
}

func (m *part) resolveLost() {
	lost := map[uint64]string{}
	heard, since := m.transport.Heard(), time.Now().Add(-m.lostAfter())
	m.db.View(func(s *pb.State) {
		for id, node := range s.Nodes {
			if id != m.id.NodeID && heard[id].Before(since) {
				lost[id] = node.Name
			}
		}
	})
	for id, name := range lost {
		var hosts []string
		for _, ip := range peer.LookUp(m.ctx, name).Ips {
			if !ip.IsLoopback() {
				hosts = append(hosts, ip.String())
			}
		}
		if len(hosts) > 0 {
			m.whereabouts.set(id, resolved, hosts...)
		}
	}
}

// reportFoundAddresses records the new address of a node that cannot record it itself, because it may reach this node
// but not the leader.
func (m *part) reportFoundAddresses() {
	own, err := m.n.server.Addresses()
	if err != nil {
		return
	}
	var reports []*pb.NodeReport
	heard, since := m.transport.Paths(), time.Now().Add(-m.lostAfter())
	m.db.View(func(s *pb.State) {
		for id, node := range s.Nodes {
			if node.State == pb.NodeState_NODE_STATE_UP {
				continue // the node reaches the leader, so it can report its own address
			}
			known := cluster.Endpoints(s, node, node.ApiPort)
			for addr, at := range heard[id] {
				if at.Before(since) || slices.Contains(known, addr) {
					continue
				}
				if a := addressOn(own, addr); a != nil {
					reports = append(reports, &pb.NodeReport{Node: id, Addresses: []*pb.NodeAddress{a}, Unmonitored: node.Unmonitored})
					break
				}
			}
		}
	})
	for _, r := range reports {
		if _, err := m.Propose(m.ctx, &pb.Command{Kind: &pb.Command_NodeReport{NodeReport: r}}); err != nil && m.ctx.Err() == nil {
			m.log.Debug("cannot record the new address of a node yet", zap.Uint64("node", r.Node), zap.Error(err))
		}
	}
}

// addressOn converts host:port to a NodeAddress on one of this server's networks. It returns nil if the host
// is on none of them.
func addressOn(own []*pb.NodeAddress, addr string) *pb.NodeAddress {
	host, _, err := net.SplitHostPort(addr)
	for _, a := range own {
		if err == nil && cluster.OnNetwork(a.Network, host) {
			return &pb.NodeAddress{Network: a.Network, Host: host}
		}
	}
	return nil
}

// Locate verifies that another node responds at an address, and makes this node use that address. The
// connection also gives the other node this node's address.
func (m *part) Locate(ctx context.Context, id uint64, name, address string) error {
	invalid := func() error {
		return rpcerr.Invalid(catalog.NodeAddressInvalid.Err(address))
	}
	if id == m.id.NodeID {
		return rpcerr.Invalid(catalog.OwnWhereabouts.Err(name))
	}
	var port uint64
	m.db.View(func(s *pb.State) { port = s.Nodes[id].GetApiPort() })
	full := address
	if _, _, err := net.SplitHostPort(address); err != nil {
		full = net.JoinHostPort(address, strconv.FormatUint(port, 10))
	}
	if _, err := netip.ParseAddrPort(full); err != nil {
		return invalid()
	}
	ctx, cancel := context.WithTimeout(ctx, peer.DialTimeout)
	defer cancel()
	c, err := m.Dial(ctx, id, full, peer.ALPNRaft)
	if err != nil {
		return connect.NewError(connect.CodeUnavailable,
			fmt.Errorf("%s does not answer at %s: check that it is on, and that clusterd runs there: %w", name, full, err))
	}
	m.whereabouts.set(id, toldBy, full)
	return c.Close()
}
