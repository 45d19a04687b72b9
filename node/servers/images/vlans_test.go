package images

import (
	"context"
	"slices"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	pb "quorate/cluster/clusterpb"
	"quorate/node/link/peer"
)

type probed = connect.Response[apipb.ProbeVlansResponse]

// switchPort is a node whose bridge gets all frames of a sender, except in one VLAN. One of its VMs is in VLAN 40.
type switchPort struct {
	apipbconnect.NodeServiceClient
	bridge, sender string
	lost           uint32
}

func (p switchPort) receive(_ context.Context, r *apipb.ProbeVlansRequest) (*probed, error) {
	ids := slices.DeleteFunc(slices.Clone(r.Vlans), func(id uint32) bool { return id == p.lost || r.Bridge != p.bridge })
	nic := &apipb.ProbedInterface{Received: []*apipb.ReceivedProbes{{Sender: p.sender, Vlans: ids}, {Sender: r.Sender, Vlans: r.Vlans}}}
	return connect.NewResponse(&apipb.ProbeVlansResponse{Interfaces: []*apipb.ProbedInterface{nic}}), nil
}

func (p switchPort) ProbeVlans(ctx context.Context, r *connect.Request[apipb.ProbeVlansRequest]) (*probed, error) {
	return p.receive(ctx, r.Msg)
}

func (p switchPort) Survey(context.Context, *connect.Request[apipb.SurveyRequest]) (*connect.Response[apipb.SurveyResponse], error) {
	return connect.NewResponse(&apipb.SurveyResponse{Bridges: []*apipb.SurveyedBridge{{Name: p.bridge, GuestVlans: []uint32{40}}}}), nil
}

func TestVLANMustPassInBothDirections(t *testing.T) {
	s1 := &pb.Node{Id: 1, Name: "s1", Facts: &pb.NodeFacts{Bridges: &pb.Bridges{Bridges: []*pb.Bridge{{Name: "br0"}, {Name: "idle"}}}}}
	s2 := &pb.Node{Id: 2, Name: "s2"}
	network := &pb.VirtualNetwork{Bridge: "br0", Nodes: map[uint64]string{2: "ext0"}, Trunk: []uint32{10, 20, 30}}
	test := vlanTest{
		state: &pb.State{Nodes: map[uint64]*pb.Node{1: s1, 2: s2}, VirtualNetworks: map[string]*pb.VirtualNetwork{"LAN": network}},
		self:  s1, here: switchPort{bridge: "br0", sender: "s2", lost: 20}.receive,
		partners: []vlanPartner{{s2, &peer.Node{NodeServiceClient: switchPort{bridge: "ext0", sender: "s1", lost: 30}}}},
	}
	if got, err := test.run(t.Context(), nil); err != nil || len(got) != 1 || !slices.Equal(got[0].Ids, []uint32{10, 40}) {
		t.Errorf("got %v, %v; want the VLANs 10 and 40 of br0", got, err)
	}
}
