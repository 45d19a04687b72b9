package netbridge

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// enterNamespace moves the test's thread to a new network namespace. The thread ends with the test.
func enterNamespace(t *testing.T) netns.NsHandle {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root to create a network namespace")
	}
	runtime.LockOSThread()
	ns, err := netns.New()
	must(t, err)
	t.Cleanup(func() { ns.Close() })
	return ns
}

// addLink creates a link, sets it up and connects it to master, which may be nil.
func addLink(t *testing.T, link, master netlink.Link) netlink.Link {
	t.Helper()
	must(t, netlink.LinkAdd(link))
	if master != nil {
		must(t, netlink.LinkSetMaster(link, master))
	}
	must(t, netlink.LinkSetUp(link))
	return link
}

func named(name string) netlink.LinkAttrs {
	attrs := netlink.NewLinkAttrs()
	attrs.Name = name
	return attrs
}

func addTap(t *testing.T, name string) netlink.Link {
	t.Helper()
	tap := &netlink.Tuntap{LinkAttrs: named(name), Mode: netlink.TUNTAP_MODE_TAP}
	must(t, netlink.LinkAdd(tap))
	return tap
}

// addUplink creates a link that is neither a tap nor a veth.
func addUplink(t *testing.T, name string) netlink.Link {
	t.Helper()
	attrs := named(name)
	attrs.ParentIndex = addLink(t, &netlink.Veth{LinkAttrs: named(name + "-a"), PeerName: name + "-b"}, nil).Attrs().Index
	return addLink(t, &netlink.Macvlan{LinkAttrs: attrs}, nil)
}

// fakeVLANs adds VLAN tables to a kernel without CONFIG_BRIDGE_VLAN_FILTERING.
type fakeVLANs struct {
	*netlink.Handle
	ports map[int]portVLANs
}

func (f *fakeVLANs) LinkList() ([]netlink.Link, error) {
	links, err := f.Handle.LinkList()
	for _, l := range links {
		if b, ok := l.(*netlink.Bridge); ok {
			on, pvid := true, uint16(1)
			b.VlanFiltering, b.VlanDefaultPVID = &on, &pvid
		}
	}
	return links, err
}

func (f *fakeVLANs) LinkSetMasterByIndex(l netlink.Link, master int) error {
	f.ports[l.Attrs().Index] = portVLANs{1: {pvid: true, untagged: true}}
	return f.Handle.LinkSetMasterByIndex(l, master)
}

func (f *fakeVLANs) BridgeVlanAdd(l netlink.Link, id uint16, pvid, untagged, _, _ bool) error {
	f.ports[l.Attrs().Index][uint32(id)] = membership{pvid, untagged}
	return nil
}

func (f *fakeVLANs) BridgeVlanDel(l netlink.Link, id uint16, _, _, _, _ bool) error {
	delete(f.ports[l.Attrs().Index], uint32(id))
	return nil
}

func (f *fakeVLANs) BridgeVlanList() (map[int32][]*nl.BridgeVlanInfo, error) {
	out := map[int32][]*nl.BridgeVlanInfo{}
	for index, vlans := range f.ports {
		for id, m := range vlans {
			info := &nl.BridgeVlanInfo{Vid: uint16(id)}
			if m.pvid {
				info.Flags |= nl.BRIDGE_VLAN_INFO_PVID
			}
			if m.untagged {
				info.Flags |= nl.BRIDGE_VLAN_INFO_UNTAGGED
			}
			out[int32(index)] = append(out[int32(index)], info)
		}
	}
	return out, nil
}

// filteringBridge creates br0 with VLAN filtering: the kernel's if it has that, otherwise a fake.
func filteringBridge(t *testing.T) (kernel, netlink.Link) {
	t.Helper()
	bridge := addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil)
	err := netlink.BridgeSetVlanFiltering(bridge, true)
	if errors.Is(err, unix.EOPNOTSUPP) {
		return &fakeVLANs{&netlink.Handle{}, map[int]portVLANs{}}, bridge
	}
	must(t, err)
	return &netlink.Handle{}, bridge
}

// wantVLANs compares the VLANs of ports with lists such as "1* 42", where * marks the untagged VLAN.
func wantVLANs(t *testing.T, k kernel, want map[string]string) {
	t.Helper()
	h, err := readHost(k)
	must(t, err)
	for name, list := range want {
		vlans := h.vlans[h.link(name).Attrs().Index]
		var got []string
		for _, id := range slices.Sorted(maps.Keys(vlans)) {
			got = append(got, fmt.Sprint(id)+map[membership]string{{true, true}: "*", {true, false}: "?", {false, true}: "?"}[vlans[id]])
		}
		if strings.Join(got, " ") != list {
			t.Errorf("%s is in the VLANs %v, want %s", name, got, list)
		}
	}
}

const testTap = "q0123456789ab"

func TestUplinksCarryTheVLANsOfTaps(t *testing.T) {
	enterNamespace(t)
	k, bridge := filteringBridge(t)
	container := addLink(t, &netlink.Veth{LinkAttrs: named("container"), PeerName: "inside"}, nil)
	for _, port := range []netlink.Link{addUplink(t, "up0"), addUplink(t, "up1"), container, addTap(t, "foreign")} {
		must(t, k.LinkSetMasterByIndex(port, bridge.Attrs().Index))
	}
	addTap(t, testTap)
	for _, step := range []struct {
		port        Port
		tap, uplink string
	}{
		{Port{VLAN: 42}, "42*", "1* 42"},
		{Port{Trunk: []uint32{1, 10, 11}}, "1 10 11", "1* 10 11 42"},
		{Port{VLAN: 10, Trunk: []uint32{10, 11}}, "10* 11", "1* 10 11 42"},
		{Port{}, "1*", "1* 10 11 42"},
	} {
		step.port.Bridge = "br0"
		for _, wantChanges := range []int{1, 0} {
			if changed, err := connectAll(k, map[string]Port{testTap: step.port}); err != nil || len(changed) != wantChanges {
				t.Fatalf("%s: %v, %v, want %d changes", step.port, changed, err, wantChanges)
			}
		}
		wantVLANs(t, k, map[string]string{testTap: step.tap, "up0": step.uplink, "up1": step.uplink, "container": "1*", "foreign": "1*"})
	}
}

func TestRepairTagsAReconfiguredUplink(t *testing.T) {
	enterNamespace(t)
	k, bridge := filteringBridge(t)
	uplink := addUplink(t, "up0")
	must(t, k.LinkSetMasterByIndex(uplink, bridge.Attrs().Index))
	addTap(t, testTap)
	_, err := connectAll(k, map[string]Port{testTap: {Bridge: "br0", VLAN: 42, Trunk: []uint32{7}}})
	must(t, err)

	// The network manager attaches the uplink again, with VLAN 7 as the node's untagged VLAN.
	must(t, netlink.LinkSetNoMaster(uplink))
	must(t, k.LinkSetMasterByIndex(uplink, bridge.Attrs().Index))
	must(t, k.BridgeVlanDel(uplink, 1, false, false, false, false))
	must(t, k.BridgeVlanAdd(uplink, 7, true, true, false, false))
	must(t, repair(k))
	wantVLANs(t, k, map[string]string{"up0": "7* 42"})
}

func TestRepairReplacesALowTapAddress(t *testing.T) {
	enterNamespace(t)
	bridge := addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil)
	const inUse, unused = "q00000000000a", "q00000000000b"
	for i, name := range []string{inUse, unused} {
		tap := addTap(t, name)
		must(t, netlink.LinkSetHardwareAddr(tap, net.HardwareAddr{2, 0, 0, 0, 0, byte(i)}))
		must(t, netlink.LinkSetMaster(tap, bridge))
	}
	must(t, Repair())
	for name, prefix := range map[string]string{"br0": "02:00:00:00:00:00", inUse: "02:00:00:00:00:00", unused: "fe:"} {
		link, err := netlink.LinkByName(name)
		must(t, err)
		if got := link.Attrs().HardwareAddr.String(); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s has the address %s, want %s", name, got, prefix)
		}
	}
}

func TestTapStaysConnectedIfTheNewBridgeLacksFiltering(t *testing.T) {
	enterNamespace(t)
	old := addLink(t, &netlink.Bridge{LinkAttrs: named("br0")}, nil)
	addLink(t, &netlink.Bridge{LinkAttrs: named("br1")}, nil)
	must(t, netlink.LinkSetMaster(addTap(t, testTap), old))
	_, err := Connect(map[string]Port{testTap: {Bridge: "br1", VLAN: 42}})
	if err == nil || !strings.Contains(err.Error(), "ip link set br1 type bridge vlan_filtering 1") {
		t.Errorf("Connect to a bridge without VLAN filtering = %v, want an error with the command that enables it", err)
	}
	if tap, _ := netlink.LinkByName(testTap); tap.Attrs().MasterIndex != old.Attrs().Index {
		t.Error("the failed Connect removed the tap from its previous bridge")
	}
}
