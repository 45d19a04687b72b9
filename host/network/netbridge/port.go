package netbridge

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/vishvananda/netlink"

	"quorate/internal/input/quantity"
)

// Port is the desired connection of a tap. Without VLAN and Trunk, the tap is in the bridge's default VLAN.
type Port struct {
	Bridge string
	// VLAN receives the guest's untagged frames. If it is 0 and there is a Trunk, they are dropped.
	VLAN uint32
	// Trunk lists the VLANs whose frames the guest sends and receives with tags.
	Trunk []uint32
}

// ids returns all VLANs that the port names.
func (p Port) ids() []uint32 {
	if p.VLAN == 0 {
		return p.Trunk
	}
	return append([]uint32{p.VLAN}, p.Trunk...)
}

// String returns a description such as "br0, VLAN 42".
func (p Port) String() string {
	out := p.Bridge
	if p.VLAN != 0 {
		out += fmt.Sprintf(", VLAN %d", p.VLAN)
	}
	if len(p.Trunk) > 0 {
		out += ", trunk " + quantity.VLANText(p.Trunk)
	}
	return out
}

// memberships returns the VLANs that the tap must have on a bridge.
func (p Port) memberships(bridge netlink.Link) portVLANs {
	out, untagged := portVLANs{}, p.VLAN
	for _, id := range p.Trunk {
		out[id] = membership{}
	}
	if len(p.ids()) == 0 {
		untagged = defaultVLAN(bridge)
	}
	if untagged != 0 {
		out[untagged] = membership{pvid: true, untagged: true}
	}
	return out
}

// tapAddressPrefix is the first byte of a tap's MAC address. A bridge without a configured address uses the
// lowest address of its ports (Linux, br_stp_recalculate_bridge_id). If that is a tap's, the node's address
// changes when the VM starts or leaves, and the node is unreachable until its neighbours' ARP caches expire.
const tapAddressPrefix = 0xfe

// highAddress returns a random, locally administered MAC address that sorts after those of uplinks. The
// second byte matters if an uplink has a random address that begins with fe too.
func highAddress() net.HardwareAddr {
	address := net.HardwareAddr{tapAddressPrefix, 0xff, 0, 0, 0, 0}
	_, _ = rand.Read(address[2:]) // never fails
	return address
}

// Connect connects taps, by name, to their bridges and VLANs, and adds the VLANs to the bridges' uplinks. It
// skips taps and bridges that do not exist. It returns the previous bridge of each tap that it changed,
// or "none". An error with one tap does not affect the others.
func Connect(ports map[string]Port) (previous map[string]string, err error) {
	return connectAll(&netlink.Handle{}, ports)
}

func connectAll(k kernel, ports map[string]Port) (previous map[string]string, err error) {
	changeMu.Lock()
	defer changeMu.Unlock()
	h, err := readHost(k)
	if err != nil {
		return nil, err
	}
	previous = map[string]string{}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(ports)) {
		tap, bridge := h.link(name), h.link(ports[name].Bridge)
		if tap == nil || bridge == nil {
			continue
		}
		was := h.masterName(tap)
		changed, err := h.connect(tap, bridge, ports[name])
		if err != nil {
			errs = append(errs, fmt.Errorf("connect tap %s to bridge %s: %w", name, ports[name], err))
		} else if changed {
			previous[name] = cmp.Or(was, "none")
		}
	}
	return previous, errors.Join(errs...)
}

func (h *host) masterName(port netlink.Link) string {
	for _, l := range h.links {
		if l.Attrs().Index == port.Attrs().MasterIndex {
			return l.Attrs().Name
		}
	}
	return ""
}

// connect keeps the tap down while it changes it: a new port is in the bridge's default VLAN at first,
// and no frame of the guest may reach that VLAN.
func (h *host) connect(tap, bridge netlink.Link, p Port) (changed bool, err error) {
	name, filters := bridge.Attrs().Name, filtersVLANs(bridge)
	if len(p.ids()) > 0 && !filters {
		return false, fmt.Errorf("bridge %s does not separate VLANs: enable that with `ip link set %s type bridge vlan_filtering 1`",
			name, name)
	}
	if err := h.tagUplinks(bridge, p.ids()); err != nil {
		return false, err
	}
	want, attached := p.memberships(bridge), tap.Attrs().MasterIndex == bridge.Attrs().Index
	if attached && isUp(tap) && (!filters || maps.Equal(h.vlans[tap.Attrs().Index], want)) {
		return false, nil
	}
	if err := h.kernel.LinkSetDown(tap); err != nil {
		return false, err
	}
	if !attached {
		if err := h.attach(tap, bridge); err != nil {
			return false, err
		}
	}
	if filters {
		if err := h.setVLANs(tap, want); err != nil {
			return false, err
		}
	}
	return true, h.kernel.LinkSetUp(tap)
}

// attach makes the tap a port of the bridge without changing the bridge's MAC address or MTU. Unless the
// MTU was configured, the bridge uses the lowest one of its ports (Linux, br_mtu_auto_adjust).
func (h *host) attach(tap, bridge netlink.Link) error {
	if err := h.kernel.LinkSetHardwareAddr(tap, highAddress()); err != nil {
		return fmt.Errorf("set the MAC address: %w", err)
	}
	if err := h.kernel.LinkSetMTU(tap, bridge.Attrs().MTU); err != nil {
		return fmt.Errorf("set the MTU %d: %w", bridge.Attrs().MTU, err)
	}
	if err := h.kernel.LinkSetMasterByIndex(tap, bridge.Attrs().Index); err != nil {
		return err
	}
	return h.readVLANs()
}

// setVLANs makes the tap a member of exactly these VLANs.
func (h *host) setVLANs(tap netlink.Link, want portVLANs) error {
	have := h.vlansOf(tap.Attrs().Index)
	for id, current := range have {
		if wanted, ok := want[id]; ok && wanted == current {
			continue
		}
		if err := h.kernel.BridgeVlanDel(tap, uint16(id), false, false, false, false); err != nil {
			return fmt.Errorf("leave VLAN %d: %w", id, err)
		}
		delete(have, id)
	}
	for id, m := range want {
		if _, ok := have[id]; ok {
			continue
		}
		if err := h.kernel.BridgeVlanAdd(tap, uint16(id), m.pvid, m.untagged, false, false); err != nil {
			return fmt.Errorf("join VLAN %d: %w", id, err)
		}
		have[id] = m
	}
	return nil
}

// tagUplinks adds VLANs, tagged, to the uplinks that lack them. It must skip existing memberships: adding
// one again replaces its flags, which would cut the node's untagged traffic in that VLAN.
func (h *host) tagUplinks(bridge netlink.Link, ids []uint32) error {
	for _, uplink := range h.uplinks(bridge) {
		have := h.vlansOf(uplink.Attrs().Index)
		for _, id := range ids {
			if _, ok := have[id]; ok {
				continue
			}
			if err := h.kernel.BridgeVlanAdd(uplink, uint16(id), false, false, false, false); err != nil {
				return fmt.Errorf("add VLAN %d to uplink %s of bridge %s: %w", id, uplink.Attrs().Name, bridge.Attrs().Name, err)
			}
			have[id] = membership{}
		}
	}
	return nil
}

// Repair restores what other programs may have changed on any bridge. It adds the VLANs of the VMs' taps to
// uplinks that lack them, as they do after a network manager has reconfigured or replaced them. It also replaces
// low MAC addresses of taps, which udev (MACAddressPolicy in systemd.link(5)) or an older version assigned.
func Repair() error { return repair(&netlink.Handle{}) }

func repair(k kernel) error {
	changeMu.Lock()
	defer changeMu.Unlock()
	h, err := readHost(k)
	if err != nil {
		return err
	}
	var errs []error
	for _, bridge := range h.links {
		if filtersVLANs(bridge) {
			errs = append(errs, h.tagUplinks(bridge, h.guestVLANs(bridge)))
		}
		for _, tap := range h.taps(bridge) {
			// An address that the bridge already uses stays: changing it would cause the outage now.
			address := tap.Attrs().HardwareAddr
			if len(address) == 0 || address[0] == tapAddressPrefix || slices.Equal(address, bridge.Attrs().HardwareAddr) {
				continue
			}
			if err := k.LinkSetHardwareAddr(tap, highAddress()); err != nil {
				errs = append(errs, fmt.Errorf("set the MAC address of tap %s: %w", tap.Attrs().Name, err))
			}
		}
	}
	return errors.Join(errs...)
}
