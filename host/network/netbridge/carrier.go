package netbridge

import (
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Carrier says whether a bridge can reach other servers.
type Carrier int

const (
	// HostOnly means that the bridge has no uplink.
	HostOnly Carrier = iota
	// CarrierUp means that at least one uplink has a carrier.
	CarrierUp
	// CarrierLost means that each uplink is down or has no carrier.
	CarrierLost
)

// VMsLackCarrier reports whether a bridge with a tap of one of this server's VMs has uplinks, none of which has a
// carrier. It costs one netlink dump. It keeps no state, so a bridge whose last uplink was removed looks host-only.
func VMsLackCarrier() (bool, error) {
	links, err := Dump(netlink.LinkList)
	if err != nil {
		return false, fmt.Errorf("list network interfaces: %w", err)
	}
	h := &host{links: links}
	return slices.ContainsFunc(links, func(l netlink.Link) bool {
		return l.Type() == "bridge" && len(h.taps(l)) > 0 && h.carrierOf(l) == CarrierLost
	}), nil
}

// cabledUplinks returns the uplinks of a bridge without dummy devices, which always have a carrier and lead nowhere.
func (h *host) cabledUplinks(bridge netlink.Link) []netlink.Link {
	return slices.DeleteFunc(h.uplinks(bridge), func(l netlink.Link) bool { return l.Type() == "dummy" })
}

func (h *host) uplinkNames(bridge netlink.Link) (names []string) {
	for _, l := range h.cabledUplinks(bridge) {
		names = append(names, l.Attrs().Name)
	}
	slices.Sort(names)
	return names
}

// carrierOf judges a bridge by its uplinks, because any tap gives the bridge itself a carrier. As in a Probe, veths are
// the uplinks of a bridge that has no others: the server may itself be a container.
func (h *host) carrierOf(bridge netlink.Link) Carrier {
	uplinks := h.cabledUplinks(bridge)
	if len(uplinks) == 0 {
		uplinks = slices.DeleteFunc(h.ports(bridge), func(l netlink.Link) bool { return l.Type() != "veth" })
	}
	switch {
	case len(uplinks) == 0:
		return HostOnly
	case slices.ContainsFunc(uplinks, h.hasCarrier):
		return CarrierUp
	}
	return CarrierLost
}

// hasCarrier also checks the devices below a link. A bond without link monitoring keeps its carrier when its members
// lose theirs, and a VLAN device on a bridge has the carrier of that bridge. The kernel refuses cycles of such devices.
func (h *host) hasCarrier(l netlink.Link) bool {
	const working = unix.IFF_UP | unix.IFF_LOWER_UP
	attrs := l.Attrs()
	if attrs.RawFlags&working != working || attrs.RawFlags&unix.IFF_DORMANT != 0 {
		return false
	}
	switch l.Type() {
	case "bond", "team":
		return slices.ContainsFunc(h.ports(l), h.hasCarrier)
	case "bridge":
		return h.carrierOf(l) != CarrierLost
	case "vlan", "macvlan", "ipvlan", "macsec":
		parent := slices.IndexFunc(h.links, func(p netlink.Link) bool { return p.Attrs().Index == attrs.ParentIndex })
		inOtherNamespace := attrs.NetNsID >= 0 // the parent's index then means nothing here
		return parent < 0 || inOtherNamespace || h.hasCarrier(h.links[parent])
	}
	return true
}
