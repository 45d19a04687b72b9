package clusterd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/membership"
)

// gossipPeers returns one gossip address for each other node, by name.
func (m *part) gossipPeers(s *pb.State) map[string]string {
	out := map[string]string{}
	for id, node := range s.Nodes {
		if list := cluster.Endpoints(s, node, node.GossipPort); id != m.id.NodeID && len(list) > 0 {
			out[node.Name] = list[0]
		}
	}
	return out
}

// gossipAddresses returns the gossip addresses of the named node.
func (m *part) gossipAddresses(name string) (out []string) {
	m.db.View(func(s *pb.State) {
		for _, node := range s.Nodes {
			if node.Name == name {
				out = cluster.Endpoints(s, node, node.GossipPort)
			}
		}
	})
	return out
}

func (m *part) startGossip() {
	var own string
	m.db.View(func(s *pb.State) {
		if a := cluster.Addresses(s, s.Nodes[m.id.NodeID]); len(a) > 0 {
			own = a[0].Host
		}
	})
	if own == "" {
		return
	}
	g, err := membership.Start(membership.Options{
		Name: m.id.NodeName, Advertise: own, Port: m.n.opt.GossipPort, Key: m.id.Gossip(),
		Addresses: m.gossipAddresses, Admit: m.admitGossipPeer, Log: m.log.Named("gossip"),
	})
	m.agent.ReportAttempt("to start gossip", err)
	if err != nil {
		return
	}
	m.gossip.Store(g)
}

// Gossips implements member.Cluster.
func (m *part) Gossips(ctx context.Context, address string) error {
	g := m.gossip.Load()
	if g == nil {
		return errors.New("gossip is not running on this node")
	}
	return g.Ping(ctx, address)
}

// admitGossipPeer returns an error if the named node is not a member.
func (m *part) admitGossipPeer(name string) error {
	known := false
	m.db.View(func(s *pb.State) {
		for _, n := range s.Nodes {
			known = known || n.Name == name
		}
	})
	if !known {
		return fmt.Errorf("%s is not a member of the cluster", name)
	}
	return nil
}

// rekeyGossip switches gossip to this node's key, and reports whether that key is current. A node that was
// offline must fetch the new key before it gossips.
func (m *part) rekeyGossip() bool {
	key := m.id.Gossip()
	hash := sha256.Sum256(key)
	present := false
	m.db.View(func(s *pb.State) {
		t := s.GetCluster().GetTrust()
		present = t.GetGossip() == 0 || bytes.Equal(hash[:], t.GossipHash)
	})
	if !present {
		return false
	}
	if g := m.gossip.Load(); g != nil {
		m.agent.ReportAttempt("to change the key for gossip", g.SetKey(key))
	}
	return true
}
