package member

import (
	"net/netip"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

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
