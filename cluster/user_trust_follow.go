package cluster

import (
	"bytes"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// TrustStand describes a node's certificates and keys. CAs are identified by number; 0 means no valid CA.
type TrustStand struct {
	Knows  []uint64 // the CAs that the node trusts
	Shows  uint64   // the CA of the node's current certificate
	Next   uint64   // the CA of the node's next certificate
	Signs  uint64   // the CA whose key the node holds
	Stale  bool     // the node holds the key of a CA that is no longer valid
	Gossip []byte   // SHA-256 of the node's gossip key
	Leads  bool     // the node is the leader
}

// TrustAction is a node's step in the rotation of the CA or the gossip key.
type TrustAction string

// The actions. Each of them may be repeated.
const (
	LearnAuthorities TrustAction = "load the trusted CAs"
	GetAuthorityKey  TrustAction = "get the CA key"
	DropAuthorityKey TrustAction = "delete the CA key"
	GetCertificate   TrustAction = "get a certificate"
	ShowCertificate  TrustAction = "present the new certificate"
	MakeGossipKey    TrustAction = "generate a gossip key"
	GetGossipKey     TrustAction = "get the gossip key"
)

// FollowTrust returns a node's next steps: one for the CA rotation, and one for the gossip key rotation.
func FollowTrust(s *pb.State, node uint64, at TrustStand) (out []TrustAction) {
	if s.GetNodes()[node] == nil {
		return nil
	}
	if act := followAuthority(s, node, at); act != "" {
		out = append(out, act)
	}
	t := s.GetCluster().GetTrust()
	switch {
	case t.GetGossip() == 0 || len(t.GossipHash) > 0 && bytes.Equal(t.GossipHash, at.Gossip):
	case len(t.GossipHash) > 0:
		out = append(out, GetGossipKey)
	case at.Leads:
		out = append(out, MakeGossipKey)
	}
	return out
}

func followAuthority(s *pb.State, node uint64, at TrustStand) TrustAction {
	newest := newestAuthority(s)
	if newest == nil {
		return ""
	}
	for _, a := range s.Cluster.Trust.Authorities {
		if !slices.Contains(at.Knows, a.Id) {
			return LearnAuthorities
		}
	}
	if len(at.Knows) != len(s.Cluster.Trust.Authorities) {
		return LearnAuthorities
	}
	signs, all := false, true
	for _, id := range Signers(s) {
		signs = signs || id == node
		all = all && s.Nodes[id].Facts.GetTrust().GetSigns() == newest.Id
	}
	switch {
	case signs && at.Signs != newest.Id:
		return GetAuthorityKey
	case !signs && (at.Stale || at.Signs != 0 && all):
		return DropAuthorityKey
	case at.Shows != newest.Id && at.Next != newest.Id:
		return GetCertificate
	case at.Shows != newest.Id && newest.Shown:
		return ShowCertificate
	}
	return ""
}
