// Package netbridge connects the taps of VMs to Linux bridges, manages the VLANs of taps and uplinks,
// and probes which VLANs the switches carry.
//
// The administrator or a network plan owns the bridges and their uplinks. The only change that this package makes to an
// uplink is to add a tagged VLAN that the uplink lacks, so the node's own traffic is never affected.
// Nothing is stored: each call compares the kernel's state with the desired one.
package netbridge

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
)

// membership is how a port belongs to a VLAN (bridge(8), "bridge vlan add").
type membership struct {
	pvid     bool // untagged frames that enter the port belong to this VLAN
	untagged bool // frames of this VLAN leave the port without a tag
}

// portVLANs are the VLANs of one port, by ID.
type portVLANs map[uint32]membership

// kernel is the part of netlink that this package uses. Tests replace it, because not every kernel has VLAN filtering.
type kernel interface {
	LinkList() ([]netlink.Link, error)
	LinkSetUp(netlink.Link) error
	LinkSetDown(netlink.Link) error
	LinkSetMTU(netlink.Link, int) error
	LinkSetMasterByIndex(link netlink.Link, master int) error
	BridgeVlanAdd(link netlink.Link, id uint16, pvid, untagged, self, master bool) error
	BridgeVlanDel(link netlink.Link, id uint16, pvid, untagged, self, master bool) error
	BridgeVlanList() (map[int32][]*nl.BridgeVlanInfo, error)
	LinkSetHardwareAddr(netlink.Link, net.HardwareAddr) error
}

// changeMu serializes changes, so that a periodic pass does not act on a tap that is only partly configured.
var changeMu sync.Mutex

// tapName matches the names that resources/vm gives to taps.
var tapName = regexp.MustCompile(`^q[0-9a-f]{12}$`)

// host is a snapshot of the node's links and their VLANs. Its methods update the snapshot as they change the kernel.
type host struct {
	kernel kernel
	links  []netlink.Link
	vlans  map[int]portVLANs // by link index
}

// dumpAttempts limits the retries of a netlink dump that a concurrent change interrupted.
const dumpAttempts = 10

// Dump repeats a netlink dump that a concurrent change has interrupted.
func Dump[T any](list func() (T, error)) (result T, err error) {
	for range dumpAttempts {
		if result, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return result, err
}

func readHost(k kernel) (*host, error) {
	links, err := Dump(k.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	h := &host{kernel: k, links: links}
	return h, h.readVLANs()
}

func (h *host) readVLANs() error {
	h.vlans = map[int]portVLANs{}
	if !slices.ContainsFunc(h.links, filtersVLANs) {
		return nil
	}
	all, err := Dump(h.kernel.BridgeVlanList)
	if err != nil {
		return fmt.Errorf("list the VLANs of bridges: %w", err)
	}
	for index, list := range all {
		for _, v := range list {
			h.vlansOf(int(index))[uint32(v.Vid)] = membership{pvid: v.PortVID(), untagged: v.EngressUntag()}
		}
	}
	return nil
}

func (h *host) vlansOf(index int) portVLANs {
	if h.vlans[index] == nil {
		h.vlans[index] = portVLANs{}
	}
	return h.vlans[index]
}

// link returns the link with this name, or nil.
func (h *host) link(name string) netlink.Link {
	for _, l := range h.links {
		if l.Attrs().Name == name {
			return l
		}
	}
	return nil
}

// ports returns the ports of a bridge, or the members of a bond.
func (h *host) ports(master netlink.Link) []netlink.Link {
	return slices.DeleteFunc(slices.Clone(h.links), func(l netlink.Link) bool { return l.Attrs().MasterIndex != master.Attrs().Index })
}

// uplinks returns the ports that connect a bridge to other servers. Taps and veths are excluded: they
// usually belong to other guests or to containers, which must not gain access to a VLAN.
func (h *host) uplinks(bridge netlink.Link) []netlink.Link {
	return slices.DeleteFunc(h.ports(bridge), func(l netlink.Link) bool {
		return slices.Contains([]string{"tuntap", "veth", "netkit"}, l.Type())
	})
}

// taps returns the ports of a bridge that belong to this node's VMs.
func (h *host) taps(bridge netlink.Link) []netlink.Link {
	return slices.DeleteFunc(h.ports(bridge), func(l netlink.Link) bool { return !IsTapOfVM(l) })
}

// IsTapOfVM reports whether an interface belongs to one of this node's VMs.
func IsTapOfVM(l netlink.Link) bool {
	return l.Type() == "tuntap" && tapName.MatchString(l.Attrs().Name)
}

// guestVLANs returns the VLANs of the taps on a bridge, except the bridge's default VLAN.
func (h *host) guestVLANs(bridge netlink.Link) []uint32 {
	used := portVLANs{}
	for _, tap := range h.taps(bridge) {
		maps.Copy(used, h.vlans[tap.Attrs().Index])
	}
	delete(used, defaultVLAN(bridge))
	return slices.Sorted(maps.Keys(used))
}

func filtersVLANs(l netlink.Link) bool {
	b, ok := l.(*netlink.Bridge)
	return ok && b.VlanFiltering != nil && *b.VlanFiltering
}

// defaultVLAN returns the VLAN that a bridge gives to new ports, or 0 (ip-link(8), vlan_default_pvid).
func defaultVLAN(l netlink.Link) uint32 {
	if b, ok := l.(*netlink.Bridge); ok && b.VlanDefaultPVID != nil {
		return uint32(*b.VlanDefaultPVID)
	}
	return 0
}

// Info describes a bridge.
type Info struct {
	Name          string
	Up            bool
	VLANFiltering bool
	// GuestVLANs are the VLANs of the running VMs on the bridge, except its default VLAN.
	GuestVLANs []uint32
	// Uplinks are the sorted names of the ports that lead to other servers. Veths are omitted: they come and go with containers.
	Uplinks []string
	Carrier Carrier
}

// List returns the bridges of this node, sorted by name.
func List() ([]Info, error) {
	h, err := readHost(&netlink.Handle{})
	if err != nil {
		return nil, err
	}
	var out []Info
	for _, l := range h.links {
		if l.Type() == "bridge" {
			out = append(out, Info{
				Name: l.Attrs().Name, Up: isUp(l), VLANFiltering: filtersVLANs(l), GuestVLANs: h.guestVLANs(l),
				Uplinks: h.uplinkNames(l), Carrier: h.carrierOf(l),
			})
		}
	}
	slices.SortFunc(out, func(a, b Info) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

func isUp(l netlink.Link) bool { return l.Attrs().Flags&net.FlagUp != 0 }
