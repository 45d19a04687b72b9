package cluster

import (
	"bytes"
	"slices"
	"testing"

	pb "quorate/cluster/clusterpb"
)

// follows makes a node report its progress in the CA rotation.
func follows(d *db, node uint64, t *pb.NodeTrust) {
	facts := &pb.NodeFacts{Format: Format, Trust: t}
	d.must(&pb.Command{Kind: &pb.Command_NodeReport{NodeReport: &pb.NodeReport{Node: node, Facts: facts}}})
}

func authority(cert, replaces string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_AuthorityAdd{AuthorityAdd: &pb.AuthorityAdd{Certificate: []byte(cert), Replaces: []byte(replaces)}}}
}

func advance(a *pb.AuthorityAdvance) *pb.Command {
	return &pb.Command{Kind: &pb.Command_AuthorityAdvance{AuthorityAdvance: a}}
}

func certificates(s *pb.State) (out []string) {
	for _, a := range s.Cluster.Trust.GetAuthorities() {
		out = append(out, string(a.Certificate))
	}
	return out
}

// TestCAIsRotatedStepByStep checks that each step of a CA rotation waits for every node, even one
// that is down, so that no node sees an untrusted certificate.
func TestCAIsRotatedStepByStep(t *testing.T) {
	d := newDB(t)
	d.refused(authority("new", ""), "no CA ID")
	if TrustStep(d.State()) != nil || Signers(d.State()) != nil {
		t.Fatal("a cluster from an older version has a pending CA rotation step")
	}
	lost := d.must(authority("lost", "old")).Number
	id := d.must(authority("new", "")).Number // no node has a certificate from the first CA
	if got := certificates(d.State()); !slices.Equal(got, []string{"old", "new"}) || id == lost {
		t.Fatalf("trusted CAs = %q after proposals with the IDs %d and %d, want old and new, and different IDs", got, lost, id)
	}
	step := TrustStep(d.State())
	d.refused(advance(step), "has no certificate from the new CA")
	d.refused(advance(&pb.AuthorityAdvance{Id: id, Retire: true}), "do not present")
	d.refused(advance(&pb.AuthorityAdvance{Id: lost}), "not the newest")
	follows(d, 1, &pb.NodeTrust{Has: id, Shows: 1, Signs: id})
	d.refused(authority("another", ""), "already being replaced")
	follows(d, 2, &pb.NodeTrust{Has: 1, Shows: 1, Fault: "its disk is full"})
	d.refused(advance(step), "node s2 has no certificate from the new CA yet: its disk is full")
	follows(d, 2, &pb.NodeTrust{Has: id, Shows: 1})
	d.must(advance(step))
	step = TrustStep(d.State())
	if !step.Retire {
		t.Fatalf("TrustStep after the first advance = %v, want Retire", step)
	}
	follows(d, 1, &pb.NodeTrust{Has: id, Shows: id})
	d.must(down(2, 1))
	d.refused(advance(step), "it is down: start it, or evict it")
	follows(d, 2, &pb.NodeTrust{Has: id, Shows: id})
	before := d.State().Cluster.Trust.Gossip
	d.must(advance(step))
	d.must(advance(step)) // idempotent
	if got := certificates(d.State()); !slices.Equal(got, []string{"new"}) || TrustStep(d.State()) != nil {
		t.Fatalf("trusted CAs after the rotation = %q, want only new and no pending step", got)
	}
	if d.State().Cluster.Trust.Gossip != before+1 {
		t.Error("the gossip key was not replaced, although removed nodes know it")
	}
}

// TestCAWithLostKeyIsReplaced checks that a CA whose key is lost can be replaced, although a node
// may present a certificate from it.
func TestCAWithLostKeyIsReplaced(t *testing.T) {
	d := newDB(t)
	lost := d.must(authority("lost", "old")).Number
	follows(d, 1, &pb.NodeTrust{Has: lost, Shows: lost, Signs: lost})
	d.refused(authority("new", ""), "already being replaced")
	follows(d, 1, &pb.NodeTrust{Has: lost, Shows: lost})
	id := d.must(authority("new", "")).Number
	if got := certificates(d.State()); !slices.Equal(got, []string{"old", "lost", "new"}) {
		t.Fatalf("trusted CAs after the lost key was replaced = %q, want old, lost and new", got)
	}
	d.State().Cluster.Trust.Authorities[2].Shown = true
	follows(d, 1, &pb.NodeTrust{Fault: "noded does not answer"})
	d.must(authority("newer", ""))
	if got := certificates(d.State()); !slices.Equal(got, []string{"old", "lost", "new", "newer"}) {
		t.Fatalf("trusted CAs = %q, want old, lost, new and newer, because nodes present certificates from new", got)
	}
	id++
	for _, want := range [][]string{{"old", "lost", "new", "newer"}, {"newer"}} {
		for node := range d.State().Nodes {
			follows(d, node, &pb.NodeTrust{Has: id, Shows: id, Signs: id})
		}
		d.must(advance(TrustStep(d.State())))
		if got := certificates(d.State()); !slices.Equal(got, want) {
			t.Errorf("%q count, want %q", got, want)
		}
	}
}

func TestTwoNodesHoldTheCAKey(t *testing.T) {
	s := &pb.State{Cluster: &pb.Cluster{Trust: &pb.Trust{Authorities: []*pb.Authority{{Id: 1}}}}, Nodes: map[uint64]*pb.Node{}}
	for _, step := range []struct {
		change func()
		want   []uint64
	}{
		{func() { s.Nodes[2] = &pb.Node{Site: "a"} }, []uint64{2}},
		{func() { s.Nodes[3] = &pb.Node{Site: "a"} }, []uint64{2, 3}},
		{func() { s.Nodes[4] = &pb.Node{Site: "a"} }, []uint64{2, 3}},
		{func() { s.Nodes[7] = &pb.Node{Site: "b"} }, []uint64{2, 7}},
		{func() { s.Nodes[2].Leaving = true }, []uint64{3, 7}},
		{func() { delete(s.Nodes, 2); delete(s.Nodes, 7) }, []uint64{3, 4}},
	} {
		step.change()
		if got := Signers(s); !slices.Equal(got, step.want) {
			t.Errorf("%v have it, want %v", got, step.want)
		}
	}
}

func TestLastHolderOfTheCAKey(t *testing.T) {
	has := func(key uint64, leaving bool) *pb.Node {
		return &pb.Node{Leaving: leaving, Facts: &pb.NodeFacts{Trust: &pb.NodeTrust{Signs: key}}}
	}
	for name, c := range map[string]struct {
		other *pb.Node
		want  bool
	}{
		"another has it":               {has(2, false), false},
		"another has it, and leaves":   {has(2, true), true},
		"another has the previous one": {has(1, false), true},
		"another has not got it yet":   {has(0, false), true},
		"another has never said that":  {&pb.Node{}, true},
	} {
		s := &pb.State{
			Cluster: &pb.Cluster{Trust: &pb.Trust{Authorities: []*pb.Authority{{Id: 1}, {Id: 2}}}},
			Nodes:   map[uint64]*pb.Node{1: has(2, false), 2: c.other},
		}
		if TakesTheKey(s, 1) != c.want {
			t.Errorf("%s: TakesTheKey = %v, want %v", name, !c.want, c.want)
		}
		s.Cluster.Trust = nil
		if TakesTheKey(s, 1) {
			t.Errorf("%s: TakesTheKey in a cluster from an older version = true, want false", name)
		}
	}
}

// TestWhichAdministratorsAreAdmitted checks that listed certificates are admitted, and so are all
// certificates from the previous CA, which were never listed.
func TestWhichAdministratorsAreAdmitted(t *testing.T) {
	d := newDB(t)
	s := d.State()
	if err := AdmitsAdministrator(s, "anna", -1, []byte("1")); err != nil {
		t.Errorf("in a cluster from an older version: %v", err)
	}
	list := func(user, cert string, until int64) *pb.Command {
		return &pb.Command{AtMs: 1000, Kind: &pb.Command_AdministratorAdd{AdministratorAdd: &pb.AdministratorAdd{
			Administrator: &pb.Administrator{User: user, Certificate: []byte(cert), Authority: 2, UntilMs: until},
		}}}
	}
	d.must(authority("new", "old"))
	d.must(list("anna", "1", 2000))
	d.must(list("anna", "2", 2000))
	d.must(list("ben", "3", 2000))
	d.refused(list("../ben", "4", 2000), "the name of a user")
	if AdmitsAdministrator(s, "anna", 1, []byte("1")) != nil || AdmitsAdministrator(s, "carl", 0, []byte("9")) != nil {
		t.Error("an administrator is refused although the certificate is listed or from the previous CA")
	}
	if AdmitsAdministrator(s, "carl", 1, []byte("9")) == nil {
		t.Error("a certificate that the cluster has not issued is admitted")
	}
	remove := &pb.Command{Kind: &pb.Command_AdministratorRemove{AdministratorRemove: &pb.AdministratorRemove{User: "anna"}}}
	if n := d.must(remove).Number; n != 2 {
		t.Errorf("AdministratorRemove of anna revoked %d certificates, want 2", n)
	}
	if AdmitsAdministrator(s, "anna", 1, []byte("1")) == nil || AdmitsAdministrator(s, "ben", 1, []byte("3")) != nil {
		t.Error("after anna was removed, anna is admitted or ben is refused")
	}
	d.refused(&pb.Command{Kind: &pb.Command_AdministratorRemove{AdministratorRemove: &pb.AdministratorRemove{User: "nobody"}}}, "user list")
}

// TestGossipKeyChangesWhenANodeHasLeft checks that the first proposed gossip key wins, and that a key lost
// with its node is replaced.
func TestGossipKeyChangesWhenANodeHasLeft(t *testing.T) {
	d := newDB(t)
	key := func(generation uint64, hash string) *pb.Command {
		return &pb.Command{Kind: &pb.Command_GossipKey{GossipKey: &pb.GossipKey{Generation: generation, Hash: []byte(hash)}}}
	}
	d.must(down(2, 1))
	d.State().Nodes[2].Fence.DoneMs = 1
	for _, g := range d.State().Groups {
		g.Owner = 1
	}
	for _, v := range d.State().Volumes {
		v.Coordinator = 1
	}
	d.must(&pb.Command{Kind: &pb.Command_NodeRemove{NodeRemove: &pb.NodeRemove{Node: 2}}})
	tr := d.State().Cluster.Trust
	if tr.GetGossip() != 1 || len(tr.GossipHash) > 0 {
		t.Fatalf("trust after a node was removed = %v, want gossip generation 1 and no key hash yet", tr)
	}
	d.refused(key(0, "x"), "epoch")
	d.must(key(1, "a"))
	d.refused(key(1, "b"), "another")
	d.must(key(1, ""))
	d.must(key(2, "b"))
	if !bytes.Equal(tr.GossipHash, []byte("b")) || tr.Gossip != 2 {
		t.Errorf("trust = %v, want generation 2 with the second key", tr)
	}
}

// trustingNodes simulates nodes that execute the actions of FollowTrust.
type trustingNodes struct {
	d      *db
	at     map[uint64]*TrustStand
	newest uint64 // the CA that all nodes must adopt
	gossip []byte // the gossip key that a node generated
}

func (c *trustingNodes) do(id uint64, act TrustAction) {
	c.d.t.Helper()
	n, tr := c.at[id], c.d.State().Cluster.Trust
	switch act {
	case LearnAuthorities:
		n.Knows = nil
		for _, a := range tr.Authorities {
			n.Knows = append(n.Knows, a.Id)
		}
		if !slices.Contains(n.Knows, n.Shows) {
			c.d.t.Fatalf("node %d does not trust its own certificate", id)
		}
	case GetAuthorityKey, GetCertificate:
		have := slices.ContainsFunc([]uint64{1, 2, 3}, func(id uint64) bool { return c.at[id].Signs == c.newest })
		if !have {
			c.d.t.Fatalf("no node has the CA key when node %d must %s", id, act)
		}
		if act == GetAuthorityKey {
			n.Signs = c.newest
		} else {
			n.Next = c.newest
		}
	case DropAuthorityKey:
		n.Signs, n.Stale = 0, false
	case ShowCertificate:
		n.Shows, n.Next = n.Next, 0
	case MakeGossipKey:
		c.gossip = []byte("k1")
		c.d.must(&pb.Command{Kind: &pb.Command_GossipKey{GossipKey: &pb.GossipKey{Generation: tr.Gossip, Hash: c.gossip}}})
		n.Gossip = c.gossip
	case GetGossipKey:
		n.Gossip = c.gossip
	}
	follows(c.d, id, &pb.NodeTrust{Has: max(n.Next, n.Shows), Shows: n.Shows, Signs: n.Signs})
}

// TestNodesFollowACARotation checks that three nodes, acting in any order, rotate from a CA whose key all of
// them hold to a new CA whose key two of them hold.
func TestNodesFollowACARotation(t *testing.T) {
	d := newDB(t)
	d.must(&pb.Command{Kind: &pb.Command_NodeAdd{NodeAdd: &pb.NodeAdd{Node: &pb.Node{Name: "s3", Facts: &pb.NodeFacts{Format: Format}}}}})
	d.must(&pb.Command{Kind: &pb.Command_NodeUp{NodeUp: &pb.NodeUp{Node: 3}}})
	at := map[uint64]*TrustStand{}
	for id := range d.State().Nodes {
		at[id] = &TrustStand{Knows: []uint64{1}, Shows: 1, Signs: 1, Leads: id == 1}
	}
	if got := FollowTrust(d.State(), 1, *at[1]); len(got) > 0 {
		t.Fatalf("FollowTrust in a cluster from an older version = %v, want no actions", got)
	}
	newest := d.must(authority("new", "old")).Number
	at[3].Signs = newest // the node that created the CA
	nodes := &trustingNodes{d: d, at: at, newest: newest}
	for range 20 {
		for id := uint64(3); id > 0; id-- {
			for _, act := range FollowTrust(d.State(), id, *at[id]) {
				nodes.do(id, act)
			}
		}
		if step := TrustStep(d.State()); step != nil && len(TrustWaits(d.State())) == 0 {
			d.must(advance(step))
		}
	}
	for id, n := range at {
		signs := uint64(0)
		if id < 3 {
			signs = newest
		}
		if n.Shows != newest || n.Signs != signs || !slices.Equal(n.Knows, []uint64{newest}) || string(n.Gossip) != "k1" {
			t.Errorf("node %d after the rotation = %+v, want it to show and know only CA %d, with Signs %d and the gossip key k1",
				id, *n, newest, signs)
		}
	}
	if TrustStep(d.State()) != nil {
		t.Error("the CA rotation does not finish")
	}
}
