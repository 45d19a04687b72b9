package netbridge

import (
	"fmt"
	"syscall"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// A bridge with the spanning tree protocol (STP) drops the frames of a new port while the port listens and then
// learns, each for the forward delay (Linux, br_make_forwarding in net/bridge/br_stp.c). The kernel refuses to
// shorten that for a single port (br_set_port_state in br_netlink.c), so callers can only wait.

// stateForwarding is BR_STATE_FORWARDING of linux/if_bridge.h.
const stateForwarding = 3

// delayUnit is the unit of IFLA_BR_FORWARD_DELAY: a clock tick (USER_HZ).
const delayUnit = 10 * time.Millisecond

// SpanningTree is the state of this node's bridges that use STP.
type SpanningTree struct {
	// Delays has the time for which each of these bridges blocks a new port, by name.
	Delays map[string]time.Duration
	// Ports has their ports with a carrier, by name. A tap has one while a process holds it open.
	Ports map[string]TreePort
}

// TreePort is a port of a bridge that uses STP.
type TreePort struct {
	Bridge string
	// Index distinguishes a port from an earlier one of the same name.
	Index      int32
	Forwarding bool
}

// treeLink is a link's part of the spanning tree.
type treeLink struct {
	name          string
	index, master int32
	flags         uint32
	delay         time.Duration // 0 unless the link is a bridge with STP
	forwarding    bool
}

// ReadSpanningTree returns the current state. Bridges that are down are omitted.
func ReadSpanningTree() (SpanningTree, error) {
	links, err := Dump(treeLinks)
	if err != nil {
		return SpanningTree{}, fmt.Errorf("read the STP state of the bridges: %w", err)
	}
	tree := SpanningTree{Delays: map[string]time.Duration{}, Ports: map[string]TreePort{}}
	bridges := map[int32]string{}
	for _, l := range links {
		if l.delay > 0 && l.flags&unix.IFF_UP != 0 {
			bridges[l.index] = l.name
			tree.Delays[l.name] = l.delay
		}
	}
	for _, l := range links {
		if bridge, ok := bridges[l.master]; ok && l.flags&unix.IFF_LOWER_UP != 0 {
			tree.Ports[l.name] = TreePort{Bridge: bridge, Index: l.index, Forwarding: l.forwarding}
		}
	}
	return tree, nil
}

// treeLinks lists all links (rtnetlink(7), RTM_GETLINK). Package netlink does not decode their STP attributes.
func treeLinks() ([]treeLink, error) {
	request := nl.NewNetlinkRequest(unix.RTM_GETLINK, unix.NLM_F_DUMP)
	request.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	messages, err := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWLINK)
	if err != nil {
		return nil, err
	}
	var links []treeLink
	for _, message := range messages {
		header := nl.DeserializeIfInfomsg(message)
		link := parseAttributes(message[header.Len():])
		l := treeLink{name: link.text(unix.IFLA_IFNAME), index: header.Index, master: int32(link.number(unix.IFLA_MASTER)), flags: header.Flags}
		info := link.nested(unix.IFLA_LINKINFO)
		if info.text(unix.IFLA_INFO_KIND) == "bridge" {
			if bridge := info.nested(unix.IFLA_INFO_DATA); bridge.number(unix.IFLA_BR_STP_STATE) != 0 {
				l.delay = 2 * time.Duration(bridge.number(unix.IFLA_BR_FORWARD_DELAY)) * delayUnit
			}
		}
		if info.text(unix.IFLA_INFO_SLAVE_KIND) == "bridge" {
			l.forwarding = info.nested(unix.IFLA_INFO_SLAVE_DATA).number(unix.IFLA_BRPORT_STATE) == stateForwarding
		}
		links = append(links, l)
	}
	return links, nil
}

// attributes are netlink attributes, by type. A missing or malformed one reads as a zero value.
type attributes map[uint16]syscall.NetlinkRouteAttr

func parseAttributes(data []byte) attributes {
	list, _ := nl.ParseRouteAttr(data)
	out := attributes{}
	for _, a := range list {
		out[a.Attr.Type&nl.NLA_TYPE_MASK] = a
	}
	return out
}

func (a attributes) nested(kind uint16) attributes { return parseAttributes(a[kind].Value) }

func (a attributes) text(kind uint16) string { return unix.ByteSliceToString(a[kind].Value) }

// number returns an attribute of one or four bytes.
func (a attributes) number(kind uint16) uint32 {
	switch value := a[kind].Value; len(value) {
	case 1:
		return uint32(value[0])
	case 4:
		return nl.NativeEndian().Uint32(value)
	}
	return 0
}
