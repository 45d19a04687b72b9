package clusterd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
)

// TestEveryAddressOfANameIsTried checks that all addresses of a name are tried, because the first may be on
// the SAN network.
func TestEveryAddressOfANameIsTried(t *testing.T) {
	san := &pb.Network{Subnet: "10.0.0.0/24", Role: pb.NetworkRole_NETWORK_ROLE_NONE}
	s := &pb.State{
		Networks: map[string]*pb.Network{san.Subnet: san, "10.0.1.0/24": {Subnet: "10.0.1.0/24", Role: pb.NetworkRole_NETWORK_ROLE_CLUSTER}},
	}
	var w whereabouts
	w.set(2, resolved, "10.0.0.12", "10.0.1.12", "fd00::12")
	w.set(2, cameFrom, "10.0.1.12")
	if got := w.addresses(s, &pb.Node{Id: 2, ApiPort: 7400}); !slices.Equal(got, []string{"10.0.1.12:7400", "[fd00::12]:7400"}) {
		t.Errorf("addresses of s2 = %v, want 10.0.1.12:7400 and [fd00::12]:7400", got)
	}
	// Where there is no other network, the cluster uses that of the SAN.
	s.Networks = map[string]*pb.Network{san.Subnet: san}
	if got := w.addresses(s, &pb.Node{Id: 2, ApiPort: 7400}); !slices.Contains(got, "10.0.0.12:7400") {
		t.Errorf("addresses of s2 with only the SAN network = %v, want them to include 10.0.0.12:7400", got)
	}
}

// TestNodesOfALargeClusterAreNotLookedFor checks that healthy nodes are not searched for, although most hear
// from each other only every few seconds.
func TestNodesOfALargeClusterAreNotLookedFor(t *testing.T) {
	normal, err := cluster.ProfileNamed("normal")
	if err != nil {
		t.Fatal(err)
	}
	s := &pb.State{Nodes: map[uint64]*pb.Node{}}
	heard := map[uint64]map[string]time.Time{}
	for id := uint64(1); id <= 64; id++ {
		host := fmt.Sprintf("192.168.100.%d", id)
		s.Nodes[id] = &pb.Node{Id: id, ApiPort: 7400, Addresses: []*pb.NodeAddress{{Network: "192.168.100.0/24", Host: host}}}
		heard[id] = map[string]time.Time{host + ":7400": time.Now().Add(-2 * normal.Dead)}
	}
	m := &part{id: &trust.Identity{NodeID: 1}, transport: consensus.NewTransport(consensus.TransportOptions{
		Self: 1, KeepAlive: normal.Tick, Log: zap.NewNop(),
		Dial: func(context.Context, uint64, string) (net.Conn, error) { return nil, errors.New("nobody is there") },
	})}
	defer m.transport.Close()
	m.pace.Store(&cluster.Timings{Short: normal, Long: normal})
	m.whereabouts.set(2, resolved, "10.0.0.2")
	known := m.peers(s, nil)
	if !slices.Contains(known[2], "10.0.0.2:7400") {
		t.Errorf("addresses of a silent node = %v, want them to include the resolved 10.0.0.2:7400", known[2])
	}
	m.transport.SetPeers(known)
	if got := m.peers(s, heard)[2]; !slices.Equal(got, []string{"192.168.100.2:7400"}) {
		t.Errorf("addresses of a recently heard node = %v, want only 192.168.100.2:7400", got)
	}
}
