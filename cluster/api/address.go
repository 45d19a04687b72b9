package api

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/member"
	"quorate/internal/rpcerr"
	"quorate/resources/address"
)

// readAddress returns the canonical form of a user-typed cluster address, which may have a prefix length.
func readAddress(text string) (string, error) {
	host, _, _ := strings.Cut(strings.TrimSpace(text), "/")
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil || ip.Zone() != "" {
		return "", rpcerr.Invalidf("--ip %.100q is not an address: write it as 192.168.100.200 or 2001:db8::200", text)
	}
	return ip.Unmap().String(), nil
}

// checkAddress refuses a cluster address that is outside this node's networks or already in use.
func (h *API) checkAddress(ctx context.Context, text string) error {
	invalid := func(format string, a ...any) error {
		return rpcerr.Invalidf(format, a...)
	}
	ip, err := netip.ParseAddr(text)
	if err != nil || ip.String() != text {
		return invalid("--ip %q is not an address: write it as 192.168.100.200 or 2001:db8::200", text)
	}
	addrs, err := h.Addresses()
	if err != nil {
		return err
	}
	var networks []string
	for _, a := range addrs {
		if a.Host == ip.String() {
			return invalid("--ip %s is this node's own address: the cluster needs one of its own", ip)
		}
		if why := member.Reserved(a.Network, ip); why != "" {
			return invalid("--ip %s is %s: choose another address there", ip, why)
		}
		if cluster.OnNetwork(a.Network, text) {
			return probeAddress(ctx, ip, a.Network)
		}
		networks = append(networks, a.Network)
	}
	return invalid("--ip %s is in none of this node's networks, which are %v", ip, networks)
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
	var conflict *address.ConflictError
	if errors.As(err, &conflict) {
		return connect.NewError(connect.CodeFailedPrecondition, conflict)
	}
	return err
}
