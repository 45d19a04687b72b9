package imageproof

import (
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

type server struct {
	state *pb.State
	node  *pb.Node
	noded *keeperpb.StatusResponse
	links map[string]uint32
}

func healthyServer() server {
	return server{
		&pb.State{Cluster: &pb.Cluster{}, Volumes: map[string]*pb.Volume{"V1": {Disk: "lun"}}},
		&pb.Node{
			Addresses: []*pb.NodeAddress{{Network: "192.0.2.0/24", Host: "192.0.2.1"}},
			Facts:     &pb.NodeFacts{Accelerator: "kvm", Bridges: &pb.Bridges{Bridges: []*pb.Bridge{{Name: "br0", Up: true}}}},
		},
		&keeperpb.StatusResponse{
			Volumes: []*keeperpb.VolumeStatus{{Name: "V1", State: "direct"}},
			Paths:   []*keeperpb.LunPath{{Lun: "lun", Portal: "b", State: string(disk.PathReady)}},
		},
		map[string]uint32{"bond0": 2},
	}
}

func (s server) observe() *pb.Baseline {
	has := Observe(s.state, s.node, s.noded)
	has.Links = s.links
	return has
}

func TestNodeMustBeNoWorseThanBefore(t *testing.T) {
	for want, harm := range map[string]func(server){
		"bond0 is 1":   func(s server) { s.links["bond0"] = 1 },
		"192.0.2.0/24": func(s server) { s.node.Addresses = nil },
		"br0":          func(s server) { s.node.Facts.Bridges.Bridges[0].Up = false },
		"KVM":          func(s server) { s.node.Facts.Accelerator = "tcg" },
		"reach V1":     func(s server) { s.noded.Volumes[0].State = "redirected" },
		"V1 through b": func(s server) { s.noded.Paths[0].State = string(disk.PathLost) },
		"path to data": func(s server) { s.node.Facts.UnreachedDisks = []string{"data"} },
	} {
		s := healthyServer()
		harm(s)
		good, bad := healthyServer().observe(), s.observe()
		if got := Lacks(s.state, good, bad).String(); !strings.Contains(got, want) {
			t.Errorf("the node lacks %q, want %q", got, want)
		}
		if !Lacks(s.state, bad, bad).IsZero() || !Lacks(s.state, bad, good).IsZero() {
			t.Errorf("%s: a fault from before the update fails the proof", want)
		}
	}
}

func TestClosedVolumeIsNotMissed(t *testing.T) {
	s := healthyServer()
	s.state.Volumes["V1"].Maintenance = true
	s.noded.Reset()
	if got := Lacks(s.state, healthyServer().observe(), s.observe()); !got.IsZero() {
		t.Error(got)
	}
}

func TestLostVLANIsNamed(t *testing.T) {
	had := []*pb.BridgeVlans{{Bridge: "br0", Ids: []uint32{10, 20}}}
	has := []*pb.BridgeVlans{{Bridge: "br0", Ids: []uint32{10}}, {Bridge: "br1", Ids: []uint32{20}}}
	if got := LacksVLANs(had, has).String(); !strings.HasPrefix(got, "VLAN 20 ") || !LacksVLANs(had, had).IsZero() {
		t.Errorf("the node lacks %q, want only VLAN 20", got)
	}
}

func TestKernelPathsCountOnlyForDisksOfTheCluster(t *testing.T) {
	s := &pb.State{Disks: map[string]*pb.Disk{"lun": {Name: "Disk 1"}}}
	had := &pb.Baseline{KernelPaths: map[string]uint32{"lun": 2, "stick": 1}}
	for paths, want := range map[uint32]string{1: "it has only 1 of its 2 paths to Disk 1", 2: ""} {
		if got := Lacks(s, had, &pb.Baseline{KernelPaths: map[string]uint32{"lun": paths}}).String(); got != want {
			t.Errorf("the node lacks %q, want %q", got, want)
		}
	}
}
