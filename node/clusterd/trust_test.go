package clusterd

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/agent"
	"quorate/node/clusterd/keys"
	"quorate/node/localdb"
	"quorate/node/member"
	"quorate/node/servers"
	"quorate/test/kit/wait"
)

// signingNode returns node 1 of three, which holds the CA key.
func signingNode(t testing.TB) (*part, *trust.Authority) {
	t.Helper()
	a, err := trust.NewAuthority("c1")
	if err != nil {
		t.Fatal(err)
	}
	self, err := trust.OpenSelf(filepath.Join(t.TempDir(), "identity"), "s1")
	if err != nil {
		t.Fatal(err)
	}
	csr, err := self.Request()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := a.SignNode(csr, "c1", "s1", 1)
	if err != nil {
		t.Fatal(err)
	}
	ca, key, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	id, err := self.Join(trust.Bundle{NodeCert: cert, CACert: ca, CAKey: key, GossipKey: make([]byte, trust.SecretSize)})
	if err != nil {
		t.Fatal(err)
	}
	m := &part{id: id, log: zap.NewNop(), db: localdb.New()}
	m.admin = member.New(&agent.Agent{ID: id, DB: m.db, Log: m.log})
	m.admin.Cluster = m
	m.admin.Keys = keys.NewFollower(m.admin, func() bool { return false })
	db := cluster.Found(&pb.Cluster{Id: "c1", Format: cluster.Format, Trust: cluster.FirstTrust(a.Certificate())},
		&pb.Node{Id: 1, Name: "s1"})
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if err := m.db.Restore(snap); err != nil {
		t.Fatal(err)
	}
	m.db.Read(func(d *cluster.Database) {
		s := d.State()
		s.Nodes[2] = &pb.Node{Id: 2, Name: "s2", Facts: &pb.NodeFacts{Trust: &pb.NodeTrust{Key: []byte("its key")}}}
		s.Nodes[3] = &pb.Node{Id: 3, Name: "s3"}
		s.Nodes[4] = &pb.Node{Id: 4, Name: "s4", Fence: &pb.Fence{Reason: cluster.ReasonJoining}}
		s.NextNode = 5
	})
	return m, a
}

// TestWhoGetsACertificate checks that certificates are issued only to a member for its own key, and to a node
// that is being added.
func TestWhoGetsACertificate(t *testing.T) {
	m, _ := signingNode(t)
	csr, _, err := trust.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		r    *apipb.CertifyRequest
		by   uint64
		code connect.Code
	}{
		"a member for itself":            {&apipb.CertifyRequest{}, 3, 0},
		"a member with another key":      {&apipb.CertifyRequest{}, 2, connect.CodePermissionDenied},
		"a member for another":           {&apipb.CertifyRequest{Node: 3}, 2, connect.CodePermissionDenied},
		"a member for one that is added": {&apipb.CertifyRequest{Node: 4}, 2, 0},
		"a node that there is not":       {&apipb.CertifyRequest{}, 9, connect.CodeNotFound},
		"an administrator":               {&apipb.CertifyRequest{User: "anna"}, 2, 0},
		"a user with a strange name":     {&apipb.CertifyRequest{User: "../node/2"}, 2, connect.CodeInvalidArgument},
	} {
		c.r.SigningRequest = csr
		res, err := m.admin.Sign(c.r, c.by)
		if c.code == 0 && (err != nil || res.Authority != 1) || c.code != 0 && connect.CodeOf(err) != c.code {
			t.Errorf("%s: Sign = %v, %v, want code %v (0: signed by CA 1)", name, res, err, c.code)
		}
	}
	if _, err := m.admin.Sign(&apipb.CertifyRequest{SigningRequest: []byte("no request")}, 3); err == nil {
		t.Error("Sign accepted an invalid signing request")
	}
}

// TestWhoGetsTheKeys checks that only the two signing nodes get the CA key, and that every member gets the
// gossip key.
func TestWhoGetsTheKeys(t *testing.T) {
	m, a := signingNode(t)
	_, want, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	got, err := m.admin.SecretFor(2, &apipb.SecretRequest{Authority: 1})
	if err != nil || string(got) != string(want) {
		t.Errorf("SecretFor a signing node = %d bytes, %v, want the CA key", len(got), err)
	}
	if _, err := m.admin.SecretFor(3, &apipb.SecretRequest{Authority: 1}); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("SecretFor a node that does not sign = %v, want PermissionDenied", err)
	}
	if _, err := m.admin.SecretFor(2, &apipb.SecretRequest{Authority: 7}); connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("SecretFor an unknown CA = %v, want NotFound", err)
	}
	if _, err := m.admin.SecretFor(3, &apipb.SecretRequest{Gossip: 1}); connect.CodeOf(err) != connect.CodeNotFound {
		t.Errorf("SecretFor a gossip key that this node lacks = %v, want NotFound", err)
	}
}

// TestNodeIgnoresStaleTrustSettings checks that the stale database that a restarted node reads first makes it
// neither forget a CA that the others now use, nor delete a key.
func TestNodeIgnoresStaleTrustSettings(t *testing.T) {
	dir := t.TempDir()
	n := startUnjoinedNode(t, dir)
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	own, id := n.current().id.Authorities()[0], n.current().id
	n.Stop()
	later, err := trust.NewAuthority(id.ClusterID)
	if err != nil {
		t.Fatal(err)
	}
	if err := id.SetAuthorities([][]byte{own, later.Certificate()}); err != nil {
		t.Fatal(err)
	}
	n = startUnjoinedNode(t, dir)
	m := n.current()
	for m.raft.Status().Leader == 0 {
		if got := len(m.id.Authorities()); got != 2 && m.raft.Status().Leader == 0 {
			t.Fatalf("the node trusts %d CAs before it knows a leader, want 2", got)
		}
		time.Sleep(time.Millisecond)
	}
	if !wait.True(wait.Limit, func() bool { return len(m.id.Authorities()) == 1 }) {
		t.Fatal("timed out waiting for the node to trust only one CA")
	}
}

// TestEveryNodeOfLegacyClusterGetsCAKey checks that a node added to an older cluster, whose
// database lists no CA, gets the CA key. Otherwise the last node with the key might leave.
func TestEveryNodeOfLegacyClusterGetsCAKey(t *testing.T) {
	for name, named := range map[string]bool{"from an older version": false, "whose database names the authority": true} {
		m, _ := signingNode(t)
		if !named {
			m.db.Read(func(d *cluster.Database) { d.State().Cluster.Trust = nil })
		}
		csr, _, err := trust.NewRequest()
		if err != nil {
			t.Fatal(err)
		}
		req := &apipb.JoinRequest{NodeId: 4}
		enrollee := &member.Enrollee{About: &apipb.NodeDescription{SigningRequest: csr}}
		if err := servers.IssueNodeCertificate(t.Context(), m.admin, enrollee, req); err != nil {
			t.Fatal(err)
		}
		if len(req.NodeCert) == 0 || (len(req.CaKey) > 0) == named {
			t.Errorf("a node that joins a cluster %s gets the CA key = %v, want %v and a certificate", name, len(req.CaKey) > 0, !named)
		}
	}
}

// TestWhatWaitsForCertificatesAndKeys checks that issuing a certificate waits until all nodes trust the
// newest CA, and that removing the only holder of the CA key waits too.
func TestWhatWaitsForCertificatesAndKeys(t *testing.T) {
	m, _ := signingNode(t)
	m.admin.Ctx = t.Context()
	over, cancel := context.WithCancel(t.Context())
	cancel() // so that the wait returns immediately
	nodes := map[uint64]*pb.Node{}
	m.db.View(func(s *pb.State) {
		s.Cluster.Trust.Authorities = append(s.Cluster.Trust.Authorities, &pb.Authority{Id: 2})
		for id, n := range s.Nodes {
			n.State, n.Facts = pb.NodeState_NODE_STATE_UP, &pb.NodeFacts{Trust: &pb.NodeTrust{Has: 2}}
			nodes[id] = n
		}
	})
	if err := errors.Join(m.admin.CertificatesCount(over), servers.CheckKeyStays(over, m.admin, 1)); err != nil {
		t.Errorf("where nothing is to be waited for: %v", err)
	}
	nodes[1].Facts.Trust.Signs, nodes[3].Facts.Trust.Has = 2, 1
	for what, err := range map[string]error{
		"node s3 has no certificate": m.admin.CertificatesCount(over), "only node s1 has the key": servers.CheckKeyStays(over, m.admin, 1),
	} {
		if connect.CodeOf(err) != connect.CodeFailedPrecondition || !strings.Contains(err.Error(), what) {
			t.Errorf("want %q: %v", what, err)
		}
	}
	nodes[1].State = pb.NodeState_NODE_STATE_DOWN
	if err := servers.CheckKeyStays(over, m.admin, 1); err != nil {
		t.Errorf("a node that is down is not removed: %v", err)
	}
}

// stuck is a connection whose peer has stopped reading.
type stuck struct {
	net.Conn
	closing chan struct{}
}

func (s stuck) Close() error {
	close(s.closing)
	select {}
}

// TestConnectionsOfRemovedNodesEnd checks that the connections of removed nodes are closed without blocking
// the caller.
func TestConnectionsOfRemovedNodesEnd(t *testing.T) {
	var l links
	gone, stays := &x509.Certificate{}, &x509.Certificate{}
	conn, other := stuck{closing: make(chan struct{})}, stuck{closing: make(chan struct{})}
	l.add(conn, gone)
	l.add(other, stays)
	l.closeUnauthorized(func(c *x509.Certificate) error {
		if c == gone {
			return trust.ErrRemoved
		}
		return nil
	})
	<-conn.closing
	if len(l.open) != 1 || l.open[other] != stays {
		t.Errorf("%d connections are open, want only that of the remaining node", len(l.open))
	}
}

// TestNodedHasOneClient checks that the noded client is shared, because each client would leave a connection
// open.
func TestNodedHasOneClient(t *testing.T) {
	if n := startUnjoinedNode(t, t.TempDir()); n.server.Keeper() != n.server.Keeper() {
		t.Error("Keeper() returned two different clients, want a shared one")
	}
}

// BenchmarkAdmits measures the admission check of each handshake and API request in a cluster of 64 nodes.
func BenchmarkAdmits(b *testing.B) {
	m, a := signingNode(b)
	m.db.Read(func(d *cluster.Database) {
		for id := uint64(5); id <= 64; id++ {
			d.State().Nodes[id] = &pb.Node{Id: id, Facts: &pb.NodeFacts{Trust: &pb.NodeTrust{Key: make([]byte, 32)}}}
		}
	})
	admin, _, err := a.SignAdmin("c1", "anna")
	if err != nil {
		b.Fatal(err)
	}
	block, _ := pem.Decode(admin)
	hash := sha256.Sum256(block.Bytes)
	m.db.Read(func(d *cluster.Database) {
		d.State().Cluster.Trust.Administrators = []*pb.Administrator{{User: "anna", Certificate: hash[:]}}
	})
	for name, der := range map[string][]byte{"node": m.id.Shown(), "administrator": block.Bytes} {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			b.Fatal(err)
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := m.admits(cert); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
