package netplan

import (
	"cmp"
	"net/netip"
	"slices"
)

// In a round of tests, every server sends frames from each NIC of each network, below its bonds and bridges. So a peer that still has its
// old networks tests a VLAN or a bond's standby member too. It can test neither a subnet nor an MTU that it lacks. Every round therefore
// tests all servers that have the plan, and the last round leaves nothing out.

// NICsOf returns the NICs with which a server takes part in a network. A server outside the plan tests with all that have a link.
func NICsOf(p *Plan, n *Network, s *Survey) (nics []*NIC) {
	server := Named(p.Servers, s.Name)
	if server == nil {
		return slices.DeleteFunc(slices.Clone(s.Nics), func(nic *NIC) bool { return !nic.Link })
	}
	for _, name := range n.Nics {
		if nic := NICWithMAC(s, server.Nics[name]); nic != nil {
			nics = append(nics, nic)
		}
	}
	return nics
}

// VLANsOf returns the VLANs in which a network is tested. 0 stands for untagged frames.
func VLANsOf(n *Network) []uint32 {
	if len(n.VmVlans) == 0 {
		return []uint32{n.Vlan}
	}
	ids := slices.Clone(n.VmVlans)
	if ids[0] == bridgeVLAN {
		ids[0] = 0
	}
	return ids
}

// Call is a connection that a server must be able to make.
type Call struct {
	Address string
	// Size is that of a packet that must arrive too, in bytes, or 0.
	Size uint32

	network *Network
	callee  string // empty for a portal
}

// Calls returns what a server calls: the own addresses of the changed peers, and the SAN if it is changed itself. A server with a wrong
// address may still reach its peers, so the peers call it.
func Calls(p *Proof, s *Survey) (calls []Call) {
	for _, n := range p.Plan.Networks {
		own := addressIn(s, prefixOf(n.Subnet))
		if own == nil || !canCallIn(p, n, s) {
			continue
		}
		for _, peer := range p.Plan.Servers {
			address := hostOf(peer.Addresses[n.Name])
			if port, isChanged := p.Changed[peer.Name]; isChanged && peer.Name != s.Name && prefixOf(own.Prefix).Contains(address) {
				calls = append(calls, Call{netip.AddrPortFrom(address, uint16(port)).String(), min(own.Mtu, n.Mtu), n, peer.Name})
			}
		}
	}
	if IsChanged(p, s) {
		for _, portal := range p.Portals {
			direct := networkOf(p.Plan, portal)
			likely := cmp.Or(direct, Named(p.Plan.Networks, Storage), Named(p.Plan.Networks, Management))
			calls = append(calls, Call{Address: portal, Size: direct.GetMtu(), network: likely})
		}
	}
	return calls
}

// canCallIn is false for a server that still has a network's subnet in another VLAN or on other NICs, and so perhaps on another switch.
func canCallIn(p *Proof, n *Network, s *Survey) bool {
	own := addressIn(&Survey{Nics: NICsOf(p.Plan, n, s)}, prefixOf(n.Subnet))
	return Named(p.Plan.Servers, s.Name) == nil || own != nil && own.Vlan == n.Vlan
}

// IsChanged reports whether a server has the plan that is being tested.
func IsChanged(p *Proof, s *Survey) bool {
	_, is := p.Changed[s.Name]
	return is
}
