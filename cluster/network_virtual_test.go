package cluster

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
)

func vnet(name, bridge string, nodes map[uint64]string) *pb.Command {
	k := &pb.VirtualNetworkSet{Name: name, Nodes: nodes}
	if bridge != "" {
		k.Bridge = &bridge
	}
	return &pb.Command{Kind: &pb.Command_VirtualNetworkSet{VirtualNetworkSet: k}}
}

func newVnet(name, bridge string, nodes map[uint64]string) *pb.Command {
	c := vnet(name, bridge, nodes)
	c.GetVirtualNetworkSet().Add = true
	return c
}

func vnetRemove(name string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_VirtualNetworkRemove{VirtualNetworkRemove: &pb.VirtualNetworkRemove{Name: name}}}
}

// has returns a node's bridges. A leading minus marks a bridge as down.
func has(names ...string) *pb.Bridges {
	out := &pb.Bridges{}
	for _, n := range names {
		out.Bridges = append(out.Bridges, &pb.Bridge{Name: strings.TrimPrefix(n, "-"), Up: n[0] != '-'})
	}
	return out
}

const external = "External Virtual Network"

// TestVirtualNetworkIsABridgeOnEachNode checks that a virtual network maps to a bridge on each node, by a
// common name or a per-node name.
func TestVirtualNetworkIsABridgeOnEachNode(t *testing.T) {
	d := newDB(t)
	d.refused(vnet(external, "br0", nil), "there is no virtual network")
	d.refused(newVnet(external, "", map[uint64]string{2: "br1"}), "name one")
	d.must(newVnet(external, "br0", map[uint64]string{2: "br1"}))
	d.refused(newVnet("external virtual network", "br0", nil), "a virtual network named External Virtual Network already exists")
	bridges := func(one, two string) {
		t.Helper()
		for id, want := range map[uint64]string{1: one, 2: two} {
			if got := BridgeFor(d.State(), id, nil, external); got != want {
				t.Errorf("on node %d it is %s, want %s", id, got, want)
			}
		}
	}
	bridges("br0", "br1")
	d.must(vnet(external, "br7", nil))
	bridges("br7", "br1")
	d.must(vnet(external, "", map[uint64]string{2: ""}))
	bridges("br7", "br7")
	d.must(vnet("EXTERNAL virtual network", "", map[uint64]string{1: "a", 2: "b"}))
	bridges("a", "b")
	last := d.State().Events[len(d.State().Events)-1]
	if want := "uses the bridge br7, on s1 a, on s2 b, it was br7"; !strings.Contains(last.Text, want) {
		t.Errorf("newest event = %q, want it to contain %q", last.Text, want)
	}
	for _, bad := range []string{"", " x", "a  b", "a,b", strings.Repeat("x", 65)} {
		d.refused(newVnet(bad, "br0", nil), "the name of a virtual network")
	}
	for _, bad := range []string{"br 0", "a/b", "0123456789abcdef", ".."} {
		d.refused(newVnet("x", bad, nil), "the name of a bridge")
		d.refused(vnet(external, "", map[uint64]string{1: bad}), "the name of a bridge")
	}
	d.refused(vnet(external, "", map[uint64]string{9: "br0"}), "there is no node 9")
}

// TestVirtualNetworkOfANodeThatLeft checks that a node's bridge setting is removed with the node.
func TestVirtualNetworkOfANodeThatLeft(t *testing.T) {
	d := newDB(t)
	d.must(newVnet("x", "br0", map[uint64]string{2: "br1"}))
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE))
	d.must(assign(1, 1))
	d.must(&pb.Command{Kind: &pb.Command_VolumeMove{VolumeMove: &pb.VolumeMove{Name: "Volume1", To: 1}}})
	n := d.State().Nodes[2]
	d.State().Volumes["Volume1"].Coordinator, d.State().Volumes["Volume1"].MoveTo = 1, 0
	n.State, n.Fence = pb.NodeState_NODE_STATE_DOWN, &pb.Fence{DoneMs: 1}
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
	if own := d.State().VirtualNetworks["x"].Nodes; len(own) > 0 {
		t.Errorf("per-node bridges after the node was removed = %v, want none", own)
	}
}

// TestVirtualNetworkStaysWhileItIsUsed checks that a virtual network in use cannot be removed, and that the
// refusal names the VMs.
func TestVirtualNetworkStaysWhileItIsUsed(t *testing.T) {
	d := newDB(t)
	d.must(newVnet(external, "br0", nil))
	report := status(2, 1, pb.GroupState_GROUP_STATE_ONLINE)
	report.GetGroupReport().Status.Cards = &pb.Cards{Networks: []string{"br9", external}}
	d.must(report)
	d.must(desire("sql", pb.Desire_DESIRE_STOPPED))
	d.must(status(2, 1, pb.GroupState_GROUP_STATE_OFFLINE)) // this report lists no NICs
	if got := MachinesOn(d.State(), external); !slices.Equal(got, []string{"sql"}) {
		t.Fatalf("MachinesOn after a report without NICs = %v, want [sql]", got)
	}
	d.refused(vnetRemove(external), "the virtual network External Virtual Network is used by sql: first assign")
	report = proto.CloneOf(report)
	report.Id = 0
	report.GetGroupReport().Status.Cards = &pb.Cards{Networks: []string{"br9"}}
	d.must(report)
	d.must(vnetRemove("external virtual network"))
	if len(d.State().VirtualNetworks) > 0 {
		t.Error("the network still exists after its removal")
	}
	d.refused(vnetRemove(external), "there is no virtual network")
}

// TestNetworkOnANode checks the lookup order (virtual network, node configuration, bridge of that name) and
// the error texts.
func TestNetworkOnANode(t *testing.T) {
	s := &pb.State{
		VirtualNetworks: map[string]*pb.VirtualNetwork{external: {Name: external, Bridge: "br0", Nodes: map[uint64]string{2: "br1"}}},
	}
	file := has("br3", "br1")
	file.Networks = map[string]string{"lan": "br3", "dmz": "br4", external: "br3"}
	for _, tc := range []struct {
		network string
		have    *pb.Bridges
		there   bool
		why     string
	}{
		{external, has("br0", "br1"), true, ""},
		{external, file, true, ""},
		{
			external, has("br0"), false, "uses the bridge br1, which s2 does not have: " +
				"create it there, or set another with `clusterctl vnet set \"External Virtual Network\" --bridge s2=BRIDGE`",
		},
		{external, has("-br1"), true, "the bridge br1 of s2, for the network External Virtual Network, is down"},
		{"lan", file, true, ""},
		{"dmz", file, false, "s2 has no bridge br4, which its clusterd.yaml names for the network \"dmz\""},
		{"br0", has("br0"), true, ""},
		{"br0", has(), false, "s2 has no bridge br0, and there is no virtual network of that name"},
	} {
		there, text := NetworkAt(s, &pb.Node{Id: 2, Name: "s2"}, tc.have, tc.network)
		why := text.String()
		if there != tc.there || !strings.Contains(why, tc.why) || (why == "") != (tc.why == "") {
			t.Errorf("NetworkAt(%s) with %v = %v, %q, want %v, %q", tc.network, tc.have, there, why, tc.there, tc.why)
		}
	}
}

// TestFailoverPrefersNodesWithTheVMsNetwork checks that failover prefers nodes with the VM's network, and falls back
// to others.
func TestFailoverPrefersNodesWithTheVMsNetwork(t *testing.T) {
	s := &pb.State{
		Nodes:           map[uint64]*pb.Node{},
		Volumes:         map[string]*pb.Volume{"v": {Status: map[uint64]*pb.VolumeStatus{}}},
		VirtualNetworks: map[string]*pb.VirtualNetwork{external: {Name: external, Bridge: "br0", Nodes: map[uint64]string{3: "br1"}}},
	}
	for id, have := range map[uint64]*pb.Bridges{1: has("br1"), 2: has("-br0"), 3: has("br1")} {
		s.Nodes[id] = &pb.Node{
			Id: id, Name: string(rune('0' + id)), State: pb.NodeState_NODE_STATE_UP, Facts: &pb.NodeFacts{MemoryMib: 9000 - 1000*id, Bridges: have},
		}
		s.Volumes["v"].Status[id] = &pb.VolumeStatus{State: "direct"}
	}
	g := &pb.Group{Name: "sql", Volume: "v", MemoryMib: 512, Cards: &pb.Cards{Networks: []string{external}}}
	if p := (placing{s: s}).placed(g, needOf(g), Candidates(s)); p.Node != 3 ||
		!strings.Contains(p.Explain().String(), "not 1: the virtual network") || !strings.Contains(p.Explain().String(), "is down") {
		t.Errorf("the VM is placed on node %d (%s), want node 3 because the network is down on node 1", p.Node, p.Explain().String())
	}
	s.Nodes[3].Facts.Bridges = has()
	if p := (placing{s: s}).placed(g, needOf(g), Candidates(s)); p.Node != 1 {
		t.Errorf("after node 3 lost its bridge, the VM is placed on node %d (%s), want node 1", p.Node, p.Explain().String())
	}
	s.Nodes[3].Facts.Bridges = nil // a node of an older version reports no bridges, and may have the network
	if p := (placing{s: s}).placed(g, needOf(g), Candidates(s)); p.Node != 3 {
		t.Errorf("with the bridges of node 3 unknown, the VM is placed on node %d (%s), want node 3", p.Node, p.Explain().String())
	}
}

// TestNICsAreReported checks that a VM's NICs are reported, and that their removal is reported too.
func TestNICsAreReported(t *testing.T) {
	g := &pb.Group{Name: "sql", Epoch: 3}
	l := Local{Node: 1, Machines: map[string]LocalMachine{"sql": {Running: true}}}
	step := func(want int) {
		t.Helper()
		out := report(l, g, pb.GroupState_GROUP_STATE_ONLINE, message.Text{})
		if len(out) != want {
			t.Fatalf("%d reports, want %d", len(out), want)
		}
		if want == 1 {
			if g.Status = out[0].(Report).Command.GetGroupReport().Status; g.Status.Cards != nil {
				g.Cards = g.Status.Cards
			}
		}
	}
	step(1)
	if g.Cards != nil {
		t.Fatalf("reported NICs of a VM without any = %v, want nil", g.Cards)
	}
	l.Machines["sql"] = LocalMachine{Running: true, Networks: []string{external}}
	step(1)
	step(0)
	l.Machines["sql"] = LocalMachine{Running: true}
	step(1)
	step(0)
	if len(g.Cards.GetNetworks()) > 0 {
		t.Errorf("NICs after their removal = %v, want none", g.Cards)
	}
}

func TestVirtualNetworkHasVLANs(t *testing.T) {
	d := newDB(t)
	with := func(c *pb.Command, vlan *uint32, trunk *pb.VlanList) *pb.Command {
		c.GetVirtualNetworkSet().Vlan, c.GetVirtualNetworkSet().Trunk = vlan, trunk
		return c
	}
	want := func(vlan uint32, trunk ...uint32) {
		t.Helper()
		if gotVLAN, gotTrunk := VLANsOf(d.State(), "DMZ"); gotVLAN != vlan || !slices.Equal(gotTrunk, trunk) {
			t.Errorf("VLAN %d and trunk %v, want %d and %v", gotVLAN, gotTrunk, vlan, trunk)
		}
	}
	d.refused(with(newVnet("DMZ", "br0", nil), proto.Uint32(4095), nil), "there is no VLAN 4095")
	d.must(with(newVnet("DMZ", "br0", nil), proto.Uint32(42), nil))
	d.refused(with(vnet("DMZ", "br1", nil), nil, &pb.VlanList{Ids: []uint32{0, 5}}), "there is no VLAN 0")
	want(42)
	d.must(with(vnet("DMZ", "", nil), nil, &pb.VlanList{Ids: []uint32{11, 10, 11}}))
	want(42, 10, 11)
	if last := d.State().Events[len(d.State().Events)-1]; !strings.Contains(last.Text, "br0, VLAN 42, trunk 10-11, it was br0, VLAN 42") {
		t.Errorf("newest event = %q, want it to report the change from VLAN 42 to VLAN 42 with trunk 10-11", last.Text)
	}
	unfiltered := &pb.Bridges{Bridges: []*pb.Bridge{{Name: "br0", Up: true, NoVlanFiltering: true}}}
	if there, why := NetworkAt(d.State(), d.State().Nodes[1], unfiltered, "DMZ"); there ||
		!strings.Contains(why.String(), "vlan_filtering 1") {
		t.Errorf("NetworkAt on a bridge without VLAN filtering = %v, %q, want false and a remedy with \"vlan_filtering 1\"", there, why)
	}
	d.must(with(vnet("DMZ", "", nil), proto.Uint32(0), &pb.VlanList{}))
	want(0)
	if there, why := NetworkAt(d.State(), d.State().Nodes[1], unfiltered, "DMZ"); !there {
		t.Errorf("NetworkAt of a network without VLANs = false, %q, want true", why)
	}
}
