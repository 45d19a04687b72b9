package cluster

import (
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func address(ip string) *pb.Command {
	return &pb.Command{By: 1, Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{Address: &ip}}}
}

func clusterStatus(d *db, node uint64, state pb.GroupState) *pb.Command {
	return &pb.Command{Kind: &pb.Command_GroupReport{GroupReport: &pb.GroupReport{Name: ClusterGroup, Status: &pb.GroupStatus{
		State: state, Node: node, Epoch: d.State().Groups[ClusterGroup].Epoch,
	}}}}
}

// addressed returns a cluster in which s1 holds the cluster address.
func addressed(t *testing.T) *db {
	d := networked(t)
	d.State().Cluster.Address = ""
	d.must(address("192.168.100.200"))
	d.must(clusterStatus(d, 1, pb.GroupState_GROUP_STATE_ONLINE))
	return d
}

func move(d *db, to uint64) *pb.Command {
	return &pb.Command{
		Kind: &pb.Command_GroupAssign{GroupAssign: &pb.GroupAssign{Name: ClusterGroup, Epoch: d.State().Groups[ClusterGroup].Epoch, To: to}},
	}
}

func TestClusterAddressIsOnANetworkOfItsOwn(t *testing.T) {
	d := networked(t)
	d.State().Cluster.Address = ""
	for ip, want := range map[string]string{
		"nonsense": "not an IP address", "192.168.100.0200": "not an IP address", "192.168.100.12": "is an address of node s2",
		"10.0.0.1": "none of the networks of the cluster", "192.168.0.9": "role is none",
	} {
		d.refused(address(ip), want)
	}
	d.must(address("192.168.101.9"))
	g := d.State().Groups[ClusterGroup]
	if g.Owner != 1 || g.Type != TypeCluster || d.State().Networks["192.168.101.0/24"].Role != pb.NetworkRole_NETWORK_ROLE_CLUSTER_AND_CLIENT {
		t.Fatalf("cluster group = %v, networks = %v, want owner 1 on a cluster-and-client network", g, d.State().Networks)
	}
	epoch := g.Epoch
	d.must(address("192.168.101.10"))
	if g := d.State().Groups[ClusterGroup]; g.Address != "192.168.101.10" || g.Epoch != epoch+1 {
		t.Fatalf("cluster group = %v, want the new address at epoch %d", g, epoch+1)
	}
	for _, c := range []*pb.Command{
		{Kind: &pb.Command_GroupRemove{GroupRemove: &pb.GroupRemove{Name: ClusterGroup}}},
		desire(ClusterGroup, pb.Desire_DESIRE_STOPPED),
		{Kind: &pb.Command_MigrationStart{MigrationStart: &pb.MigrationStart{Group: ClusterGroup, To: 2}}},
	} {
		d.refused(c, "the cluster itself")
	}
	d.must(address(""))
	if d.State().Groups[ClusterGroup] != nil || d.State().Cluster.Address != "" {
		t.Fatal("the cluster address still exists after its removal")
	}
}

// TestAddressFailsOverWhenTheLeaseExpires checks that the address fails over once its owner's lease has
// expired, without key removal.
func TestAddressFailsOverWhenTheLeaseExpires(t *testing.T) {
	d := addressed(t)
	d.refused(move(d, 2), "is up")
	d.State().Nodes[1].Fence = nil
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2}}})
	d.State().Nodes[1].Fence.Disks = []string{"v"} // not yet fenced
	d.refused(move(d, 2), "not yet fenced")
	d.must(proof(1, 1, pb.ProofKind_PROOF_KIND_LEASE_OVER, ""))
	if d.State().Nodes[1].Fence.DoneMs != 0 {
		t.Fatal("the node is fully fenced, want only its lease expired")
	}
	if reason := (placing{s: d.State()}).needsOwnerBecause(d.State().Groups[ClusterGroup]).String(); reason == "" {
		t.Fatal("the controller does not fail the address over")
	}
	d.must(move(d, 2))
	if g := d.State().Groups[ClusterGroup]; g.Owner != 2 {
		t.Fatalf("cluster group = %v, want owner 2", g)
	}
}

// TestAddressOfARemovedNodeMoves checks that the address fails over from a removed node, which holds no
// lease.
func TestAddressOfARemovedNodeMoves(t *testing.T) {
	d := addressed(t)
	d.must(&pb.Command{Kind: &pb.Command_NodeDown{NodeDown: &pb.NodeDown{Node: 1, Epoch: 1, Fencer: 2, SaidStopped: true}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 1}}})
	c := NewController(Profiles()[0])
	for _, cmd := range c.reassignGroups(Input{Self: 2, State: d.State(), Holdings: d.Holdings()}) {
		d.must(cmd)
	}
	if g := d.State().Groups[ClusterGroup]; g.Owner != 2 && g.Owner != 3 {
		t.Fatalf("cluster group = %v, want owner 2 or 3", g)
	}
}

// TestNodeHoldsTheAddressThatItOwns checks that a node holds only its own address, and only with a lease.
func TestNodeHoldsTheAddressThatItOwns(t *testing.T) {
	d := addressed(t)
	d.State().Nodes[3].State = pb.NodeState_NODE_STATE_DOWN
	d.State().Nodes[3].Fence = &pb.Fence{DoneMs: 1}
	d.State().Nodes[3].Addresses[0].Mac = "52:54:00:00:00:03"
	local := func(node uint64, lease bool, held ...string) Local {
		return Local{Node: node, Keeper: true, KeeperState: "active", KeeperEpoch: 1, Lease: lease, Addresses: held}
	}
	if acts := addressActions(d.State(), d.Holdings(), local(1, false)); len(acts) != 0 {
		t.Fatalf("actions without a lease = %v, want none", acts)
	}
	acts := addressActions(d.State(), d.Holdings(), local(1, true))
	if h, ok := acts[0].(HoldAddress); !ok || h.Address != "192.168.100.200" || h.Subnet != "192.168.100.0/24" ||
		!slices.Equal(h.Tolerated, []string{"52:54:00:00:00:03"}) {
		t.Fatalf("actions = %v, want HoldAddress that tolerates node 3's MAC", acts)
	}
	if acts := addressActions(d.State(), d.Holdings(), local(1, true, "192.168.100.200")); len(acts) != 0 {
		t.Fatalf("actions in a healthy cluster = %v, want none", acts)
	}
	for _, l := range []Local{local(2, true, "192.168.100.200"), local(1, true, "192.168.100.199", "192.168.100.200")} {
		if acts := addressActions(d.State(), d.Holdings(), l); len(acts) != 1 || acts[0] != (DropAddress{Address: l.Addresses[0]}) {
			t.Fatalf("actions with the addresses %v = %v, want only DropAddress of the first", l.Addresses, acts)
		}
	}
	// An address that could not be added stays failed, and is retried later.
	d.must(&pb.Command{AtMs: 1000, Kind: clusterStatus(d, 1, pb.GroupState_GROUP_STATE_FAILED).Kind})
	if acts := addressActions(d.State(), d.Holdings(), Local{Node: 1, Lease: true, WallMS: 1001}); len(acts) != 0 {
		t.Fatalf("actions during the retry delay = %v, want none", acts)
	}
	if acts := addressActions(d.State(), d.Holdings(), Local{Node: 1, Lease: true, WallMS: 1000 + restartDelay}); len(acts) != 1 {
		t.Fatalf("actions after the retry delay = %v, want one", acts)
	}
	if reason := (placing{s: d.State()}).needsOwnerBecause(d.State().Groups[ClusterGroup]).String(); reason != "" {
		t.Fatalf("the address fails over (%s), want it to stay", reason) // another node would meet the same conflict
	}
	// The address does move if its owner is no longer on that network.
	d.State().Nodes[1].Addresses = d.State().Nodes[1].Addresses[:1]
	if reason := (placing{s: d.State()}).needsOwnerBecause(d.State().Groups[ClusterGroup]).String(); reason == "" {
		t.Fatal("the address stays on a node that is not on its network")
	}
}

// TestAddressLeavesANodeThatItsNetworkHasLost checks that the address moves once its owner is known to be cut
// off and has released it.
func TestAddressLeavesANodeThatItsNetworkHasLost(t *testing.T) {
	d := addressed(t)
	const subnet = "192.168.100.0/24"
	report := func(node uint64, unreached ...uint64) {
		k := &pb.PathsReport{Node: node, Epoch: 1}
		for _, u := range unreached {
			k.Unreached = append(k.Unreached, &pb.Unreached{Network: subnet, Node: u})
		}
		d.must(&pb.Command{Kind: &pb.Command_PathsReport{PathsReport: k}})
	}
	local := Local{Node: 1, Keeper: true, KeeperState: "active", KeeperEpoch: 1, Lease: true, Addresses: []string{"192.168.100.200"}}
	stays := func(what string) {
		t.Helper()
		if acts := addressActions(d.State(), d.Holdings(), local); len(acts) != 0 {
			t.Fatalf("%s: actions = %v, want none", what, acts)
		}
	}
	report(2, 1)
	stays("one of two others complains")
	report(1, 2, 3)
	report(2, 1, 3)
	report(3, 1, 2)
	stays("nobody reaches anybody there")
	report(2, 1)
	report(3, 1)
	if acts := addressActions(d.State(), d.Holdings(), local); len(acts) != 1 || acts[0] != (DropAddress{Address: "192.168.100.200"}) {
		t.Fatalf("actions when s1 is cut off = %v, want only DropAddress of 192.168.100.200", acts)
	}
	d.refused(move(d, 2), "is up")
	local.Addresses = nil
	d.must(addressActions(d.State(), d.Holdings(), local)[0].(Report).Command)
	c := NewController(Profiles()[0])
	cmds := c.reassignGroups(Input{Self: 2, State: d.State(), Holdings: d.Holdings()})
	if len(cmds) != 1 || cmds[0].GetGroupAssign().To == 1 {
		t.Fatalf("commands = %v, want one assignment to another node", cmds)
	}
	d.must(cmds[0])
}

func TestAddressIsNotGivenUpWhileItIsBeingAdded(t *testing.T) {
	for name, makeUnfit := range map[string]func(*pb.Node){
		"drained":         func(n *pb.Node) { n.Drain = &pb.Drain{} },
		"off the network": func(n *pb.Node) { n.Addresses = n.Addresses[:1] },
	} {
		d := addressed(t)
		d.must(clusterStatus(d, 1, pb.GroupState_GROUP_STATE_STARTING))
		makeUnfit(d.State().Nodes[1])
		local := Local{Node: 1, Lease: true, Moving: map[string]bool{ClusterGroup: true}}
		if acts := addressActions(d.State(), d.Holdings(), local); len(acts) != 0 {
			t.Errorf("%s: actions during the probe = %v, want none", name, acts)
		}
		local.Moving = nil
		d.must(addressActions(d.State(), d.Holdings(), local)[0].(Report).Command)
		d.must(move(d, 2))
	}
}

// The former owner may hang, and still hold the address.
func TestAddressThatIsSetAgainStaysWithItsOwner(t *testing.T) {
	for _, c := range []struct {
		what   string
		format uint32
		fence  *pb.Fence
		owner  uint64
	}{
		{"it is up", AddressFormat, nil, 1},
		{"it is being fenced", AddressFormat, &pb.Fence{}, 1},
		{"it was fenced", AddressFormat, &pb.Fence{DoneMs: 1}, 2},
		{"earlier versions must decide alike", AddressFormat - 1, nil, 2},
	} {
		d := addressed(t)
		d.State().Cluster.Format = c.format
		d.must(address(""))
		n := d.State().Nodes[1]
		if c.fence != nil {
			n.State, n.Fence = pb.NodeState_NODE_STATE_DOWN, c.fence
		}
		again := address("192.168.100.200")
		again.By = 2
		d.must(again)
		if got := d.State().Groups[ClusterGroup].Owner; got != c.owner {
			t.Errorf("%s: owner of the address = node %d, want node %d", c.what, got, c.owner)
		}
	}
}
