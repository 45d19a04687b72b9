package member

import (
	"context"
	"net/netip"
	"time"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

// heldTimeout is the timeout for the cluster address to come online.
const heldTimeout = 20 * time.Second

// ForAHost refuses a group address that is not a valid host address on its network. Text that is not an
// address is left for the database to refuse.
func (m *Member) ForAHost(text string) (err error) {
	ip, bad := netip.ParseAddr(text)
	m.DB.View(func(s *pb.State) {
		for _, n := range s.Networks {
			if why := Reserved(n.Subnet, ip); bad == nil && !why.IsZero() {
				err = rpcerr.Invalid(catalog.ResourceIPReserved.Err(ip, why))
			}
		}
	})
	return err
}

// Reserved describes the purpose of an address that no host can have on a subnet. It returns "" for a usable
// address.
func Reserved(subnet string, ip netip.Addr) message.Text {
	p, err := netip.ParsePrefix(subnet)
	// Networks of one or two addresses have no network or broadcast address (RFC 3021, RFC 6164).
	if err != nil || !p.Contains(ip) || p.Bits() >= ip.BitLen()-1 {
		return message.Text{}
	}
	if p = p.Masked(); ip == p.Addr() {
		return catalog.NetworkAddress.With(p.String())
	}
	if ip.Is4() && !p.Contains(ip.Next()) {
		return catalog.BroadcastAddress.With(p.String())
	}
	return message.Text{}
}

// SetAddress sets the cluster address, or removes it if ip is empty.
func (m *Member) SetAddress(ctx context.Context, ip string) error {
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{Address: &ip}}})
	return err
}

// AddressIsHeld waits until a node has brought the cluster address online.
func (m *Member) AddressIsHeld(ctx context.Context) error {
	return m.Until(ctx, heldTimeout, "the cluster's address is online", func(s *pb.State) (bool, error) {
		g := s.Groups[cluster.ClusterGroup]
		switch {
		case g == nil || g.Status.GetEpoch() != g.Epoch:
			return false, nil
		case g.Status.GetState() == pb.GroupState_GROUP_STATE_FAILED:
			return false, rpcerr.Refused(catalog.WillRetry.Err(g.Status.CodedDetail.Text(g.Status.Detail)))
		}
		return g.Status.GetState() == pb.GroupState_GROUP_STATE_ONLINE, nil
	})
}

func (m *Member) addressOwner() (name string) {
	m.DB.View(func(s *pb.State) { name = cluster.NodeName(s, s.Groups[cluster.ClusterGroup].GetOwner()) })
	return name
}
