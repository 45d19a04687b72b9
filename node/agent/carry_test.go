package agent

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"

	pb "quorate/cluster/clusterpb"
)

// TestOptionsOf checks that the options of one migration override the cluster's settings, even with a value
// that means "unlimited" or "automatic".
func TestOptionsOf(t *testing.T) {
	s := &pb.State{Cluster: &pb.Cluster{Migration: &pb.MigrationSettings{Options: &pb.MigrationOptions{
		Streams: proto.Uint32(4), Bandwidth: proto.Uint64(1 << 20), Compression: new("on"),
	}}}}
	for name, test := range map[string]struct{ own, want *pb.MigrationOptions }{
		"nothing": {nil, s.Cluster.Migration.Options},
		"none": {
			&pb.MigrationOptions{Streams: proto.Uint32(0), Bandwidth: proto.Uint64(0)},
			&pb.MigrationOptions{Streams: proto.Uint32(0), Bandwidth: proto.Uint64(0), Compression: new("on")},
		},
		"more": {
			&pb.MigrationOptions{Compression: new("off"), MaxPauseMs: proto.Uint32(700)},
			&pb.MigrationOptions{
				Streams: proto.Uint32(4), Bandwidth: proto.Uint64(1 << 20), Compression: new("off"), MaxPauseMs: proto.Uint32(700),
			},
		},
	} {
		if got := OptionsOf(s, test.own); !proto.Equal(got, test.want) {
			t.Errorf("%s: %v, not %v", name, got, test.want)
		}
	}
	if got := s.Cluster.Migration.Options.GetStreams(); got != 4 {
		t.Errorf("streams in the cluster's settings after OptionsOf = %d, want still 4", got)
	}
}

// TestBandwidthShare checks that a node's bandwidth is divided among its outgoing migrations, and that none
// exceeds its own limit.
func TestBandwidthShare(t *testing.T) {
	for _, test := range []struct {
		all, own int64
		among    int
		want     int64
	}{
		{0, 0, 3, 0}, {0, 7, 3, 7}, {90, 0, 3, 30}, {90, 7, 3, 7}, {90, 70, 3, 30}, {2, 0, 3, 1},
	} {
		if got := bandwidthShare(test.all, test.among, test.own); got != test.want {
			t.Errorf("part(%d, %d, %d) = %d, not %d", test.all, test.among, test.own, got, test.want)
		}
	}
}

func addressed(hosts ...string) *pb.Node {
	n := &pb.Node{}
	for _, h := range hosts {
		n.Addresses = append(n.Addresses, &pb.NodeAddress{Network: h[:strings.LastIndex(h, ".")] + ".0/24", Host: h})
	}
	return n
}

func TestMigrationUsesASharedNetwork(t *testing.T) {
	s1, s2 := addressed("192.168.0.11", "192.168.100.11", "192.168.101.11"), addressed("192.168.0.12", "192.168.100.12", "192.168.101.12")
	s1.Id = 1
	s2.Id = 2
	s2.Name = "s2"
	db := cluster.Found(&pb.Cluster{Id: "c", Name: "c", Address: "192.168.100.200"}, s1)
	db.Apply(&pb.Command{Id: 1, Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: s2}}}, 1)
	db.Apply(&pb.Command{Id: 2, Kind: &pb.Command_PortalAdd{PortalAdd: &pb.PortalAdd{Portal: "192.168.0.1:3260"}}}, 1)
	s := db.State()
	ways := func(from, to *pb.Node) string {
		var out []string
		for _, w := range MigrationRoutes(s, from, to) {
			out = append(out, w.address)
		}
		return strings.Join(out, " ")
	}
	if got := ways(s1, s2); got != "192.168.101.12 192.168.100.12" {
		t.Errorf("migration addresses = %s, want the non-client network first", got)
	}
	if got := ways(addressed("192.168.100.11"), s2); got != "192.168.100.12" {
		t.Errorf("migration addresses = %s, want the only shared network", got)
	}
	if got := ways(addressed("10.0.0.1"), s2); got != "" {
		t.Errorf("migration addresses = %s, want none without a shared network", got)
	}
	// If networks have a migration order, only those networks are used, in that order.
	for subnet, order := range map[string]uint32{"192.168.100.0/24": 2, "192.168.101.0/24": 0} {
		s.Networks[subnet] = &pb.Network{Subnet: subnet, Name: subnet, Role: pb.NetworkRole_NETWORK_ROLE_CLUSTER, MigrationOrder: order}
	}
	if got := ways(s1, s2); got != "192.168.100.12" {
		t.Errorf("migration addresses = %s, want the configured migration network", got)
	}
	s.Networks["192.168.101.0/24"].MigrationOrder = 1
	if got := ways(s1, s2); got != "192.168.101.12 192.168.100.12" {
		t.Errorf("migration addresses = %s, want the configured order", got)
	}
}
