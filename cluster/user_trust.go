package cluster

import (
	"fmt"
	"maps"
	"slices"

	pb "quorate/cluster/clusterpb"
)

// signerCount is the number of nodes that hold the CA key, so that losing one is harmless.
const signerCount = 2

// Signers returns the nodes that hold the CA key and sign certificates: those that were added first, the
// second at another site if possible. An empty result means that all nodes hold it, as in a cluster from
// format 9 whose CA was never replaced.
func Signers(s *pb.State) (out []uint64) {
	if newestAuthority(s) == nil {
		return nil
	}
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Nodes)), func(id uint64) bool { return s.Nodes[id].Leaving })
	if len(ids) <= signerCount {
		return ids
	}
	second := ids[1]
	for _, id := range ids[1:] {
		if s.Nodes[id].Site != s.Nodes[ids[0]].Site {
			second = id
			break
		}
	}
	return []uint64{ids[0], second}
}

// TakesTheKey reports whether removing a node would lose the CA key, because no remaining node has reported
// that it holds the key.
func TakesTheKey(s *pb.State, node uint64) bool {
	newest := newestAuthority(s)
	if newest == nil || s.Nodes[node].GetFacts().GetTrust().GetSigns() != newest.Id {
		return false
	}
	for id, n := range s.Nodes {
		if id != node && !n.Leaving && n.Facts.GetTrust().GetSigns() == newest.Id {
			return false
		}
	}
	return true
}

// FirstTrust returns the initial trust settings of a new cluster.
func FirstTrust(authority []byte) *pb.Trust {
	return &pb.Trust{Authorities: []*pb.Authority{{Id: 1, Certificate: authority, Shown: true}}, NextAuthority: 2}
}

func newestAuthority(s *pb.State) *pb.Authority {
	if list := s.GetCluster().GetTrust().GetAuthorities(); len(list) > 0 {
		return list[len(list)-1]
	}
	return nil
}

// followsAuthority reports whether a node has completed the current step of a CA rotation and, if not, what
// is missing.
func followsAuthority(newest *pb.Authority, n *pb.Node) (done bool, lacks string) {
	t := n.Facts.GetTrust()
	switch {
	case !newest.Shown:
		return t.GetHas() >= newest.Id, "has no certificate from the new CA yet"
	default:
		return t.GetShows() >= newest.Id, "does not present its new certificate yet"
	}
}

// TrustWaits returns the nodes that delay the next step of a CA rotation, each with the reason.
func TrustWaits(s *pb.State) (waits []string) {
	newest := newestAuthority(s)
	if newest == nil {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		done, lacks := followsAuthority(newest, n)
		if done {
			continue
		}
		switch fault := n.Facts.GetTrust().GetFault(); {
		case n.State != pb.NodeState_NODE_STATE_UP:
			lacks += ", because it is down: start it, or evict it with `clusterctl node evict`"
		case fault != "":
			lacks += ": " + fault
		}
		waits = append(waits, fmt.Sprintf("node %s %s", n.Name, lacks))
	}
	return waits
}

// TrustStep returns the command for the next step of a CA rotation, or nil if no rotation is in progress. The
// command may be committed when TrustWaits returns no node.
func TrustStep(s *pb.State) *pb.AuthorityAdvance {
	newest := newestAuthority(s)
	switch {
	case newest == nil || len(s.Cluster.Trust.Authorities) == 1 && newest.Shown:
		return nil
	case newest.Shown:
		return &pb.AuthorityAdvance{Id: newest.Id, Retire: true}
	}
	return &pb.AuthorityAdvance{Id: newest.Id}
}

// Removed reports whether a node was a member and is no longer one. Ids are never reused, so an old
// copy of the database gives no wrong answer.
func Removed(s *pb.State, node uint64) bool {
	return s.GetCluster() != nil && s.Nodes[node] == nil && s.NextNode > node
}

// AdmitsAdministrator returns an error if the certificate of an administrator was revoked.
// CA is the index of the CA that signed it, certificate its SHA-256.
func AdmitsAdministrator(s *pb.State, user string, authority int, certificate []byte) error {
	t := s.GetCluster().GetTrust()
	if a := certificateOf(t, certificate); a != nil {
		if a.RevokedMs != 0 {
			return revoked(user)
		}
		return nil
	}
	if len(t.GetAuthorities()) == 0 || authority >= 0 && authority < len(t.Authorities) && t.Authorities[authority].Unlisted {
		return nil
	}
	return revoked(user)
}
