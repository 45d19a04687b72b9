package member

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/link/peer"
)

// Sign signs a certificate requested by the member by, if this node has the key of the newest CA.
func (m *Member) Sign(r *apipb.CertifyRequest, by uint64) (*apipb.CertifyResponse, error) {
	signer, t := m.ID.Signer(), m.DB.Trust()
	authority := uint64(0)
	if n := len(t.GetAuthorities()); n > 0 {
		newest := t.Authorities[n-1]
		if signer == nil || !bytes.Equal(newest.Certificate, signer.Certificate()) {
			return nil, connect.NewError(connect.CodeUnavailable, catalog.NodeLacksCAKey.Err(m.ID.NodeName))
		}
		authority = newest.Id
	}
	if signer == nil {
		return nil, connect.NewError(connect.CodeUnavailable, catalog.NodeLacksCAKey.Err(m.ID.NodeName))
	}
	var cert []byte
	var err error
	if r.User != "" {
		if err := m.MayBeUser(r.User); err != nil {
			return nil, connect.NewError(connect.CodeInvalidArgument, err)
		}
		cert, err = signer.SignAdminRequest(r.SigningRequest, m.ID.ClusterID, r.User)
	} else {
		var name string
		if name, err = m.certifiableNode(r, by); err == nil {
			cert, err = signer.SignNode(r.SigningRequest, m.ID.ClusterID, name, nodeOr(r.Node, by))
		}
	}
	if err != nil {
		return nil, err
	}
	return &apipb.CertifyResponse{Certificate: cert, Authority: authority}, nil
}

func nodeOr(node, by uint64) uint64 {
	if node == 0 {
		return by
	}
	return node
}

// certifiableNode returns the name of the node that a certificate is for: the requesting member, or a node
// that is being added. The request must use the key that the node registered before.
func (m *Member) certifiableNode(r *apipb.CertifyRequest, by uint64) (name string, err error) {
	key, err := trust.RequestedKeyHash(r.SigningRequest)
	if err != nil {
		return "", rpcerr.Invalid(catalog.SigningRequestInvalid.Err(err))
	}
	id := nodeOr(r.Node, by)
	m.DB.View(func(s *pb.State) {
		n := s.Nodes[id]
		switch {
		case n == nil:
			err = rpcerr.NotFound(catalog.NodeUnknown.Err(id))
		case id != by && n.Fence.GetReason() != cluster.ReasonJoining:
			err = connect.NewError(connect.CodePermissionDenied, catalog.CertificatesOfOtherNode.Err(n.Name))
		default:
			name = n.Name
			if AdmitsNode(s, id, key) != nil {
				err = connect.NewError(connect.CodePermissionDenied, catalog.SigningRequestForeignKey.Err(n.Name))
			}
		}
	})
	return name, err
}

// Certify gets a certificate signed, by this node or by another node that has the CA key.
func (m *Member) Certify(ctx context.Context, r *apipb.CertifyRequest) (*apipb.CertifyResponse, error) {
	res, err := m.Sign(r, m.ID.NodeID)
	if err == nil || connect.CodeOf(err) != connect.CodeUnavailable {
		return res, err
	}
	signers := m.DB.Others(m.ID.NodeID)
	m.DB.View(func(s *pb.State) {
		signers = slices.DeleteFunc(signers, func(id uint64) bool { return s.Nodes[id].GetFacts().GetTrust().GetSigns() == 0 })
	})
	signed, errs := AskInTurn(ctx, m, signers, func(ctx context.Context, other *peer.Node) (*connect.Response[apipb.CertifyResponse], error) {
		return other.Certify(ctx, connect.NewRequest(r))
	})
	if signed != nil {
		return signed.Msg, nil
	}
	errs = append([]error{err}, errs...)
	return nil, connect.NewError(connect.CodeUnavailable, catalog.NoSigningNode.Err(errors.Join(errs...)))
}

// SecretFor returns a key for the member by, if that member is entitled to it. A node that has a key has also
// seen the node removal for which the key was created, so it never gives the key to the removed node.
func (m *Member) SecretFor(by uint64, r *apipb.SecretRequest) ([]byte, error) {
	t := m.DB.Trust()
	if r.Authority == 0 {
		key := m.ID.Gossip()
		if hash := sha256.Sum256(key); t.GetGossip() != r.Gossip || !bytes.Equal(hash[:], t.GetGossipHash()) {
			if key = m.Keys.MadeGossip(t.GetGossipHash()); key == nil || t.GetGossip() != r.Gossip {
				return nil, rpcerr.NotFound(catalog.NodeLacksGossipKey.Err(m.ID.NodeName, r.Gossip))
			}
		}
		return key, nil
	}
	signs := false
	m.DB.View(func(s *pb.State) { signs = slices.Contains(cluster.Signers(s), by) })
	if !signs {
		return nil, connect.NewError(connect.CodePermissionDenied, catalog.CAKeyOnlyForSigners.Err())
	}
	for _, a := range t.GetAuthorities() {
		if a.Id != r.Authority {
			continue
		}
		if signer := m.ID.Signer(); signer != nil && bytes.Equal(signer.Certificate(), a.Certificate) {
			_, key, err := signer.PEM()
			return key, err
		}
		if made := m.Keys.Held(a.Certificate); made != nil {
			_, key, err := made.PEM()
			return key, err
		}
	}
	return nil, rpcerr.NotFound(catalog.NodeLacksAuthorityKey.Err(m.ID.NodeName, r.Authority))
}

// MayBeUser returns an error if name is not a valid user name.
func (m *Member) MayBeUser(name string) (err error) {
	m.DB.View(func(s *pb.State) {
		if s.Accounts[name] == nil { // the name of a directory's user is not a label
			err = cluster.CheckLabel(s, catalog.NounUser.With(), name)
		}
	})
	return err
}
