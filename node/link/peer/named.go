package peer

import (
	"context"
	"net"
	"net/netip"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
)

// Named is a server as a user names it with --node: by its enrolment line, its name in any
// case, with or without a domain, or its address, with or without a port.
type Named struct {
	Host string // without a port
	// Ips are the addresses that Host resolves to on this server.
	Ips []netip.Addr
}

// LookUp resolves the value of a --node flag. If the name cannot be resolved, only Host is set.
func LookUp(ctx context.Context, spec string) Named {
	host := spec
	if line, err := trust.ParseLine(spec); err == nil {
		host = line.Address
	}
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	w := Named{Host: strings.TrimSuffix(strings.Trim(host, "[]"), ".")}
	if ip, err := netip.ParseAddr(w.Host); err == nil {
		w.Ips = []netip.Addr{ip.Unmap()}
		return w
	}
	ctx, cancel := context.WithTimeout(ctx, DialTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", w.Host) // on failure, only the name is compared
	for _, ip := range ips {
		w.Ips = append(w.Ips, ip.Unmap())
	}
	return w
}

// Is reports whether w refers to the server with the given name and addresses.
func (w Named) Is(name string, addrs []string) bool {
	if strings.EqualFold(w.Host, name) {
		return true
	}
	for _, a := range addrs {
		ip, err := netip.ParseAddr(a)
		for _, have := range w.Ips {
			if err == nil && have == ip.Unmap() {
				return true
			}
		}
	}
	return false
}

// HostsOf returns the host part of each address.
func HostsOf(addrs []*pb.NodeAddress) []string {
	var out []string
	for _, a := range addrs {
		out = append(out, a.Host)
	}
	return out
}
