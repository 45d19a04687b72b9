package clusterd

import (
	"crypto/sha256"
	"crypto/x509"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
	"quorate/node/clusterd/keys"
	"quorate/node/member"
)

// admitsNew is like admits, for a new connection. While this node follows a known leader, its database lists
// all but the very newest members. A node that was offline must accept nodes that were added since, in order
// to learn about them.
func (m *part) admitsNew(cert *x509.Certificate) error {
	if err := m.admits(cert); err != nil {
		return err
	}
	_, node, err := trust.PeerNode(cert)
	if err != nil || m.raft == nil {
		return nil //nolint:nilerr // an administrator
	}
	leader := m.raft.Status().Leader
	if leader == 0 || leader < consensus.FirstWitness && m.db.Knows(leader) != nil {
		return nil
	}
	return m.db.Knows(node)
}

// admits rejects valid certificates that are no longer authorized: those of nodes that are not members, and
// revoked administrator certificates.
func (m *part) admits(cert *x509.Certificate) (err error) {
	_, node, nodeErr := trust.PeerNode(cert)
	if nodeErr == nil {
		m.db.View(func(s *pb.State) { err = member.AdmitsNode(s, node, trust.KeyHash(cert)) })
		return err
	}
	_, user, err := trust.PeerAdmin(cert)
	if err != nil {
		return err
	}
	hash := sha256.Sum256(cert.Raw)
	var authorities [][]byte
	m.db.View(func(s *pb.State) {
		if err = cluster.AdmitsAdministrator(s, user, -1, hash[:]); err != nil {
			authorities = keys.CertificatesOf(s.Cluster.Trust)
		}
	})
	if err == nil { // the signer of a listed certificate is irrelevant, and expensive to determine
		return nil
	}
	signed := trust.SignedBy(cert.Raw, authorities)
	m.db.View(func(s *pb.State) { err = cluster.AdmitsAdministrator(s, user, signed, hash[:]) })
	return err
}
