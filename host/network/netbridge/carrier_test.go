package netbridge

import (
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/test/kit/wait"
)

// TestCarrierOfStackedDevices uses made-up links, because not every kernel has bonds and VLAN devices.
func TestCarrierOfStackedDevices(t *testing.T) {
	const (
		bridge           = 1
		up        uint32 = unix.IFF_UP | unix.IFF_LOWER_UP
		noCarrier uint32 = unix.IFF_UP
	)
	link := func(index int, kind string, flags uint32, master, parent int) netlink.Link {
		attrs := netlink.LinkAttrs{Index: index, RawFlags: flags, MasterIndex: master, ParentIndex: parent, NetNsID: -1}
		return &netlink.GenericLink{LinkAttrs: attrs, LinkType: kind}
	}
	port := func(index int, kind string, flags uint32) netlink.Link { return link(index, kind, flags, bridge, 0) }
	foreignParent := link(2, "macvlan", up, bridge, 3)
	foreignParent.Attrs().NetNsID = 0
	for _, c := range []struct {
		name  string
		links []netlink.Link
		want  Carrier
	}{
		{"only taps and a dummy", []netlink.Link{port(2, "tuntap", up), port(3, "dummy", up)}, HostOnly},
		{"one of two NICs works", []netlink.Link{port(2, "device", noCarrier), port(3, "device", up)}, CarrierUp},
		{"a NIC that is down", []netlink.Link{port(2, "device", 0)}, CarrierLost},
		{"a NIC that awaits 802.1X", []netlink.Link{port(2, "device", up|unix.IFF_DORMANT)}, CarrierLost},
		{"a container and a dummy beside a dead NIC", []netlink.Link{
			port(2, "device", noCarrier), port(3, "veth", up), port(4, "dummy", up),
		}, CarrierLost},
		{"only a veth", []netlink.Link{port(2, "veth", up)}, CarrierUp},
		{"only a dead veth", []netlink.Link{port(2, "veth", noCarrier)}, CarrierLost},
		{"a degraded bond", []netlink.Link{port(2, "bond", up), link(3, "device", noCarrier, 2, 0), link(4, "device", up, 2, 0)}, CarrierUp},
		{"a VLAN on an unmonitored, dead bond", []netlink.Link{
			link(2, "vlan", up, bridge, 3), link(3, "bond", up, 0, 0), link(4, "device", noCarrier, 3, 0),
		}, CarrierLost},
		{"a VLAN on a bridge with a tap and a dead NIC", []netlink.Link{
			link(2, "vlan", up, bridge, 3), link(3, "bridge", up, 0, 0), link(4, "device", noCarrier, 3, 0), link(5, "tuntap", up, 3, 0),
		}, CarrierLost},
		{"a macvlan whose parent is in another namespace", []netlink.Link{foreignParent, link(3, "device", 0, 0, 0)}, CarrierUp},
	} {
		h := &host{links: append(c.links, link(bridge, "bridge", up, 0, 0))}
		if got := h.carrierOf(h.links[len(h.links)-1]); got != c.want {
			t.Errorf("%s: carrier = %d, want %d", c.name, got, c.want)
		}
	}
}

func TestVMsLackCarrierFollowsTheCable(t *testing.T) {
	enterNamespace(t)
	bridge := addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil)
	expect := func(when string, carrier Carrier, uplinks []string, vmsLack bool) {
		t.Helper()
		wait.For(t, "the state of the bridge "+when, func() bool {
			all, err := List()
			must(t, err)
			return all[0].Carrier == carrier && slices.Equal(all[0].Uplinks, uplinks)
		})
		if got, err := VMsLackCarrier(); err != nil || got != vmsLack {
			t.Errorf("VMsLackCarrier %s = %v, %v, want %v", when, got, err, vmsLack)
		}
	}
	uplink, switchPort := addUplink(t, "up0"), &netlink.Veth{LinkAttrs: named("up0-b")}
	must(t, netlink.LinkSetMaster(uplink, bridge))
	expect("without a cable or a VM", CarrierLost, []string{"up0"}, false)
	must(t, netlink.LinkSetMaster(addTap(t, testTap), bridge))
	expect("without a cable", CarrierLost, []string{"up0"}, true)
	must(t, netlink.LinkSetUp(switchPort))
	expect("with a cable", CarrierUp, []string{"up0"}, false)
	must(t, netlink.LinkSetDown(uplink))
	expect("with its uplink down", CarrierLost, []string{"up0"}, true)
	must(t, netlink.LinkSetNoMaster(uplink))
	expect("without an uplink", HostOnly, nil, false)
}
