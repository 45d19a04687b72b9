package node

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
	"quorate/cluster/peer"
	"quorate/internal/rpcerr"
)

// resolveInterval is how often the names of nodes are resolved that are not heard at their
// addresses.
const resolveInterval = 10 * time.Second

// tellInterval is how often it is looked whether a node was found that others may not hear.
const tellInterval = 2 * time.Second

// whereabouts are addresses of nodes that the database does not have. Where all servers get
// new addresses while they are off, no majority can record them before some have met. They
// are used until a node is heard at an address of the database's again: its certificate says
// that it is the one.
type whereabouts struct {
	mu sync.Mutex
	// hosts are guarded by mu: by node, how it is known and where it is. The latest of a
	// kind count.
	hosts map[uint64]map[string][]string
}

// The ways by which an address is known.
const (
	cameFrom = "it connected from there"
	resolved = "its name resolves to it"
	toldBy   = "an administrator set it"
)

// set takes in where a node is: hosts, or from the administrator host:port.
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

// of are the addresses of a node, host:port. Where an administrator has the cluster leave a
// network alone, it is used only when he names an address there.
func (w *whereabouts) of(s *pb.State, node *pb.Node) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var out []string
	for _, how := range slices.Sorted(maps.Keys(w.hosts[node.Id])) {
		for _, addr := range w.hosts[node.Id][how] {
			if how != toldBy {
				if leftAlone(s, addr) {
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

// leftAlone tells whether a host is on a network that the cluster does not use, though it has
// another. With one network for everything that is used, also where it leads to the SAN
// (cluster.Addresses).
func leftAlone(s *pb.State, host string) bool {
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

// lostAfter is for how long a node that is well can be silent to another one: two that both do
// not lead hear each other less often than the leader, the less the more nodes there are.
func (m *part) lostAfter() time.Duration {
	return max(m.timings().Long.Dead, 4*m.transport.Idle())
}

// peers are where raft reaches each node: its addresses of the database's, and where it is
// heard at none of them, whatever else is known of it.
func (m *part) peers(s *pb.State, heard map[uint64]map[string]time.Time) map[uint64][]string {
	out := map[uint64][]string{}
	since := time.Now().Add(-m.lostAfter())
	for id, node := range s.Nodes {
		known := cluster.Endpoints(s, node, node.ApiPort)
		out[id] = known
		if id == m.id.NodeID || slices.ContainsFunc(known, func(addr string) bool { return heard[id][addr].After(since) }) {
			continue
		}
		for _, addr := range m.whereabouts.of(s, node) {
			if !slices.Contains(known, addr) {
				out[id] = append(out[id], addr)
			}
		}
	}
	return out
}

// findLost looks for nodes that are not heard at the addresses that the database has: by
// their names, as DNS or /etc/hosts has them now. Where one is found, by whatever way, the
// others are told by the database, once there is a majority to change it.
func (m *part) findLost() {
	resolve, tell := time.NewTicker(resolveInterval), time.NewTicker(tellInterval)
	defer resolve.Stop()
	defer tell.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-resolve.C:
			m.resolveLost()
		case <-tell.C:
			m.tellFound()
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

// tellFound records the address at which a node is heard that cannot record it by itself: it
// may be heard here, and not by the leader.
func (m *part) tellFound() {
	own, err := m.n.server.Addresses()
	if err != nil {
		return
	}
	var reports []*pb.NodeReport
	heard, since := m.transport.Paths(), time.Now().Add(-m.lostAfter())
	m.db.View(func(s *pb.State) {
		for id, node := range s.Nodes {
			if node.State == pb.NodeState_NODE_STATE_UP {
				continue // the leader hears it, and so it can tell by itself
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
			m.log.Debug("cannot record yet at which address a node answers", zap.Uint64("node", r.Node), zap.Error(err))
		}
	}
}

// addressOn is an address, host:port, as one on a network that this server has too, or nil.
func addressOn(own []*pb.NodeAddress, addr string) *pb.NodeAddress {
	host, _, err := net.SplitHostPort(addr)
	for _, a := range own {
		if err == nil && cluster.OnNetwork(a.Network, host) {
			return &pb.NodeAddress{Network: a.Network, Host: host}
		}
	}
	return nil
}

// Locate has this node look for another one at an address, once that has answered there.
// The other learns by it where this one is.
func (m *part) Locate(ctx context.Context, id uint64, name, address string) error {
	invalid := func() error {
		return rpcerr.Invalidf("%q is not an address: write it as 192.168.100.12 or 192.168.100.12:7400", address)
	}
	if id == m.id.NodeID {
		return rpcerr.Invalidf("%s is the node that was asked, and knows its addresses: name another", name)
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
		return connect.NewError(connect.CodeUnavailable, fmt.Errorf("%s does not answer at %s: check that it is on, and that clusterd runs there: %w", name, full, err))
	}
	m.whereabouts.set(id, toldBy, full)
	return c.Close()
}
