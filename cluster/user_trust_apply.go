package cluster

import (
	"bytes"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// formatTrust is the first database format that stores CAs and user certificates.
	formatTrust = 10
)

func (d *Database) trust() *pb.Trust {
	if d.s.Cluster.Trust == nil {
		d.s.Cluster.Trust = &pb.Trust{}
	}
	return d.s.Cluster.Trust
}

// authorityAdd begins a CA rotation. If a rotation is in progress and no node has the new CA's key, that key
// is lost: the CA is dropped or, if nodes have certificates from it, stays valid until the rotation ends.
func (d *Database) authorityAdd(c *pb.Command, k *pb.AuthorityAdd) *pb.Result {
	if len(k.Certificate) == 0 {
		return refuse(pb.Code_CODE_INVALID, catalog.AuthorityWithoutCertificate.With())
	}
	t := d.trust()
	switch len(t.Authorities) {
	case 0:
		if len(k.Replaces) == 0 {
			return refuse(pb.Code_CODE_INVALID, catalog.AuthorityWithoutID.With())
		}
		t.Authorities, t.NextAuthority = []*pb.Authority{
			{Id: 1, Certificate: k.Replaces, SinceMs: d.s.Cluster.CreatedMs, Shown: true, Unlisted: true},
		}, 2
	case 1:
	default:
		newest := t.Authorities[len(t.Authorities)-1]
		used := newest.Shown // nodes whose noded does not respond may have used it
		for _, n := range d.s.Nodes {
			if n.Facts.GetTrust().GetSigns() >= newest.Id {
				return refuse(pb.Code_CODE_REFUSED, catalog.AuthorityBeingReplaced.With())
			}
			used = used || n.Facts.GetTrust().GetHas() >= newest.Id
		}
		if !used {
			t.Authorities = t.Authorities[:len(t.Authorities)-1]
		}
	}
	a := &pb.Authority{Id: t.NextAuthority, Certificate: k.Certificate, SinceMs: c.AtMs}
	t.NextAuthority++
	t.Authorities = append(t.Authorities, a)
	d.event(c, d.s.Cluster.Name, catalog.AuthorityAdded.With())
	return &pb.Result{Number: a.Id}
}

// authorityAdvance takes the next step of a CA rotation when all nodes are ready for it.
func (d *Database) authorityAdvance(c *pb.Command, k *pb.AuthorityAdvance) *pb.Result {
	t := d.trust()
	newest := newestAuthority(d.s)
	if newest == nil || newest.Id != k.Id {
		return refuse(pb.Code_CODE_STALE, catalog.AuthorityNotNewest.With(k.Id))
	}
	switch {
	case !k.Retire && newest.Shown, k.Retire && len(t.Authorities) == 1:
		return ok()
	case k.Retire && !newest.Shown:
		return refuse(pb.Code_CODE_REFUSED, catalog.AuthorityNotPresented.With())
	}
	if waits := TrustWaits(d.s); len(waits) > 0 {
		return refuse(pb.Code_CODE_REFUSED, message.Plain(waits[0]))
	}
	if !k.Retire {
		newest.Shown = true
		return ok()
	}
	t.Authorities = []*pb.Authority{newest}
	t.Administrators = slices.DeleteFunc(t.Administrators, func(a *pb.Administrator) bool { return a.Authority != newest.Id })
	d.renewGossip()
	d.event(c, d.s.Cluster.Name, catalog.AuthorityReplaced.With())
	return ok()
}

// renewGossip starts a new generation of the gossip key, because an untrusted party knows the current key.
func (d *Database) renewGossip() {
	t := d.trust()
	t.Gossip++
	t.GossipHash = nil
}

func (d *Database) gossipKey(k *pb.GossipKey) *pb.Result {
	t := d.trust()
	switch {
	case k.Generation != t.Gossip:
		return stale(catalog.TheGossipKey.With(), t.Gossip, k.Generation)
	case len(k.Hash) == 0:
		d.renewGossip()
	case len(t.GossipHash) == 0:
		t.GossipHash = k.Hash
	case !bytes.Equal(t.GossipHash, k.Hash):
		return refuse(pb.Code_CODE_REFUSED, catalog.GossipKeyDiffers.With(t.Gossip))
	}
	return ok()
}
