package servers

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/network/address"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
)

// readAddress returns the canonical form of a user-typed cluster address, which may have a prefix length.
func readAddress(text string) (string, error) {
	host, _, _ := strings.Cut(strings.TrimSpace(text), "/")
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil || ip.Zone() != "" {
		return "", rpcerr.Invalid(catalog.ClusterIPUnreadable.Err(fmt.Sprintf("%.100q", text)))
	}
	return ip.Unmap().String(), nil
}

// checkAddress refuses a cluster address that is outside this node's networks or already in use.
func (h *Handlers) checkAddress(ctx context.Context, text string) error {
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.String() != text {
		return rpcerr.Invalid(catalog.ClusterIPInvalid.Err(text))
	}
	addrs, err := h.server.Addresses()
	if err != nil {
		return err
	}
	var networks []string
	for _, a := range addrs {
		if a.Host == ip.String() {
			return rpcerr.Invalid(catalog.ClusterIPOfNode.Err(ip))
		}
		if why := member.Reserved(a.Network, ip); !why.IsZero() {
			return rpcerr.Invalid(catalog.ClusterIPReserved.Err(ip, why))
		}
		if cluster.OnNetwork(a.Network, text) {
			return probeAddress(ctx, ip, a.Network)
		}
		networks = append(networks, a.Network)
	}
	return rpcerr.Invalid(catalog.ClusterIPOutside.Err(ip, networks))
}

// probeAddress checks from this node whether another host uses an address.
func probeAddress(ctx context.Context, ip netip.Addr, network string) error {
	subnet, err := netip.ParsePrefix(network)
	if err != nil {
		return err
	}
	i, err := address.Find(subnet)
	if err != nil {
		return err
	}
	_, err = i.Probe(ctx, ip, address.Careful, nil)
	if conflict, ok := errors.AsType[*address.ConflictError](err); ok {
		return connect.NewError(connect.CodeFailedPrecondition, conflict)
	}
	return err
}

// heldTimeout is the timeout for the cluster address to come online.
const heldTimeout = 20 * time.Second

// setAddress sets the cluster address, or removes it if ip is empty.
func setAddress(ctx context.Context, m *member.Member, ip string) error {
	_, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_ClusterSet{ClusterSet: &pb.ClusterSet{Address: &ip}}})
	return err
}

// addressIsHeld waits until a node has brought the cluster address online.
func addressIsHeld(ctx context.Context, m *member.Member) error {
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

func addressOwner(m *member.Member) (name string) {
	m.DB.View(func(s *pb.State) { name = cluster.NodeName(s, s.Groups[cluster.ClusterGroup].GetOwner()) })
	return name
}
