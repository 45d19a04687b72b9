package clusterd

import (
	"net"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
)

// pathsInterval is how often the network paths to other nodes are checked.
const pathsInterval = 500 * time.Millisecond

// watchPaths reports to the database which nodes this node cannot reach over which networks.
func (m *part) watchPaths() {
	ticker := time.NewTicker(pathsInterval)
	defer ticker.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-ticker.C:
		}
		var cmd *pb.Command
		paths := m.transport.Paths()
		m.db.View(func(s *pb.State) {
			me := s.Nodes[m.id.NodeID]
			if me == nil || me.State != pb.NodeState_NODE_STATE_UP {
				return
			}
			p := m.timings().Long
			p.Dead = m.lostAfter()
			now := failedPaths(s, me, paths, time.Now(), p)
			if !slices.EqualFunc(now, me.Unreached, func(a, b *pb.Unreached) bool { return proto.Equal(a, b) }) {
				cmd = &pb.Command{Kind: &pb.Command_PathsReport{PathsReport: &pb.PathsReport{Node: me.Id, Epoch: me.Epoch, Unreached: now}}}
			}
		})
		if cmd == nil {
			continue
		}
		if _, err := m.Propose(m.ctx, cmd); err != nil && m.ctx.Err() == nil {
			m.log.Debug("paths not reported", zap.Error(err))
		}
	}
}

// failedPaths returns the paths from a node to others that have been silent for twice the dead timeout while
// another path to the same node works. A node that is silent on all paths does not indicate a network fault.
// A failed path stays failed until it has recent traffic again.
func failedPaths(s *pb.State, me *pb.Node, paths map[uint64]map[string]time.Time, now time.Time, p cluster.Profile) []*pb.Unreached {
	var out []*pb.Unreached
	for _, net := range cluster.Networks(s) {
		for _, peer := range cluster.SortedNodes(s) {
			if peer.Id == me.Id || peer.State != pb.NodeState_NODE_STATE_UP || !heardSince(paths[peer.Id], now.Add(-p.Dead/2)) {
				continue
			}
			heard, has := heardOn(s, net.Subnet, peer, paths[peer.Id])
			u := &pb.Unreached{Network: net.Subnet, Node: peer.Id}
			limit := 2 * p.Dead
			if slices.ContainsFunc(me.Unreached, func(b *pb.Unreached) bool { return proto.Equal(u, b) }) {
				limit = p.Dead / 2
			}
			if has && now.Sub(heard) >= limit {
				out = append(out, u)
			}
		}
	}
	return out
}

// heardOn returns when a peer was last heard on a network, and whether there is a path to it.
func heardOn(s *pb.State, subnet string, peer *pb.Node, paths map[string]time.Time) (time.Time, bool) {
	for addr, at := range paths {
		if host, _, err := net.SplitHostPort(addr); err == nil && cluster.OnNetwork(subnet, host) {
			for _, a := range cluster.Addresses(s, peer) {
				if a.Host == host {
					return at, true
				}
			}
		}
	}
	return time.Time{}, false
}

func heardSince(paths map[string]time.Time, since time.Time) bool {
	for _, at := range paths {
		if at.After(since) {
			return true
		}
	}
	return false
}
