package noded

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"connectrpc.com/connect"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/node/noded/keeperpb"
	"quorate/test/kit/wait"
)

// ownNetwork is the environment variable that marks a process with its own network namespace.
const ownNetwork = "QUORATE_TEST_OWN_NETWORK"

// inOwnNetwork reruns the calling test in a process with its own network namespace. It returns true in that
// daemon and false in the parent.
func inOwnNetwork(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownNetwork) != "" {
		lo, err := netlink.LinkByName("lo")
		must(t, err)
		must(t, netlink.LinkSetUp(lo))
		return true
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root, for network namespaces")
	}
	c := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
	c.Env = append(os.Environ(), ownNetwork+"=1")
	c.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	must(t, err)
	return false
}

// plugIn creates the interface eth0 with the node's own addresses.
func plugIn(t *testing.T, addrs ...string) netlink.Link {
	t.Helper()
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "eth0"
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: "switch"}))
	for _, name := range []string{"switch", "eth0"} {
		l, err := netlink.LinkByName(name)
		must(t, err)
		must(t, netlink.LinkSetUp(l))
	}
	l, err := netlink.LinkByName("eth0")
	must(t, err)
	for _, a := range addrs {
		assign(t, l, a)
	}
	return l
}

func assign(t *testing.T, l netlink.Link, text string) {
	t.Helper()
	a, err := netlink.ParseAddr(text)
	must(t, err)
	if a.IP.To4() == nil {
		a.Flags = unix.IFA_F_NODAD
	}
	must(t, netlink.AddrAdd(l, a))
}

// take removes an address, as another program would.
func take(t *testing.T, l netlink.Link, addr netip.Addr) {
	t.Helper()
	for _, a := range on(t, l) {
		if a.IP.Equal(addr.AsSlice()) {
			must(t, netlink.AddrDel(l, &a))
			return
		}
	}
	t.Fatalf("cannot remove %s, because it is not on interface %s", addr, l.Attrs().Name)
}

func on(t *testing.T, l netlink.Link) []netlink.Addr {
	t.Helper()
	list, err := netlink.AddrList(l, unix.AF_UNSPEC)
	must(t, err)
	return list
}

func isOn(t *testing.T, l netlink.Link, addr netip.Addr) bool {
	return slices.ContainsFunc(on(t, l), func(a netlink.Addr) bool { return a.IP.Equal(addr.AsSlice()) })
}

var kept = []struct {
	addr   netip.Addr
	subnet string
}{
	{netip.MustParseAddr("192.0.2.200"), "192.0.2.0/24"},
	{netip.MustParseAddr("2001:db8::200"), "2001:db8::/64"},
}

// holding returns a node that holds the addresses and has a long lease.
func holding(t *testing.T) (*testNode, *rig) {
	t.Helper()
	r := newRig(t)
	r.leader.lease.Store(5000)
	n := r.start(1, 1)
	n.holdAll(t)
	return n, r
}

func (n *testNode) holdAll(t *testing.T) {
	t.Helper()
	for _, a := range kept {
		_, err := n.api.HoldAddress(background,
			connect.NewRequest(&keeperpb.HoldAddressRequest{Address: a.addr.String(), Subnet: a.subnet, NodeEpoch: 1}))
		must(t, err)
	}
}

// TestRemovedAddressIsRestored checks that an address is restored after systemd-networkd removes it, as it
// does with foreign addresses at each start, and after its interface disappears and returns.
func TestRemovedAddressIsRestored(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	l := plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	n, r := holding(t)
	for _, a := range kept {
		take(t, l, a.addr)
		wait.For(t, a.addr.String()+" is back", func() bool { return isOn(t, l, a.addr) })
	}
	must(t, netlink.LinkDel(l))
	l = plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	for _, a := range kept {
		wait.For(t, a.addr.String()+" is on the interface that came back", func() bool { return isOn(t, l, a.addr) })
	}
	r.leader.set(r.leader.silent, 1, true)
	for _, a := range kept {
		wait.For(t, a.addr.String()+" goes with the lease", func() bool { return !isOn(t, l, a.addr) })
	}
	assign(t, l, "192.0.2.12/24") // noded sees the change, and restores nothing
	wait.For(t, "it was looked at", func() bool { return len(n.addresses()) == 0 })
	for _, a := range kept {
		if isOn(t, l, a.addr) {
			t.Errorf("%s came back without a lease", a.addr)
		}
	}
}

// TestRepeatedlyRemovedAddressIsReportedOnce checks that an address is restored after each removal, but
// reported only once.
func TestRepeatedlyRemovedAddressIsReportedOnce(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	l := plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	n, _ := holding(t)
	addr := kept[0].addr
	for range 20 {
		take(t, l, addr)
		wait.For(t, "it is back", func() bool { return isOn(t, l, addr) })
	}
	told := n.fetchStatus().TakenAddresses
	if len(told) != 1 || told[0].Address != addr.String() || told[0].Times != 1 || told[0].Lost != "" || told[0].Id == 0 {
		t.Fatalf("TakenAddresses after 20 removals = %v, want one entry for %s with an ID, Times 1 and not lost", told, addr)
	}
	wait.For(t, "all are counted", func() bool { // the last removal is repaired before it is counted
		n.Keeper.mu.Lock()
		defer n.Keeper.mu.Unlock()
		return n.taken[removalKey{addr: addr}].more == 19
	})
	n.Keeper.mu.Lock()
	n.taken[removalKey{addr: addr}].at -= reportInterval
	n.Keeper.mu.Unlock()
	n.flushTaken()
	if again := n.fetchStatus().TakenAddresses; len(again) != 1 || again[0].Times != 19 || again[0].Id == told[0].Id {
		t.Fatalf("later report = %v, want one new entry with 19 removals", again)
	}
}

// TestAddressOfMissingInterfaceIsReleased checks that noded releases an address that it cannot restore, so
// that clusterd decides where it goes.
func TestAddressOfMissingInterfaceIsReleased(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	l := plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	n, _ := holding(t)
	must(t, netlink.LinkDel(l))
	wait.For(t, "nothing is held", func() bool { return len(n.fetchStatus().Addresses) == 0 })
	wait.For(t, "both are told of", func() bool {
		told := n.fetchStatus().TakenAddresses
		return len(told) == 2 && told[0].Lost != "" && told[1].Lost != ""
	})
	l = plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	n.holdAll(t) // as clusterd would
	for _, a := range kept {
		if !isOn(t, l, a.addr) {
			t.Errorf("%s is not on the new interface after HoldAddress", a.addr)
		}
	}
}

// TestOwnAddressOfTheNodeStaysTheFirst checks that the node's own address precedes the cluster address again
// after it was removed and re-added, as in a network reconfiguration.
func TestOwnAddressOfTheNodeStaysTheFirst(t *testing.T) {
	if !inOwnNetwork(t) {
		return
	}
	l := plugIn(t, "192.0.2.11/24", "2001:db8::11/64")
	must(t, os.WriteFile("/proc/sys/net/ipv4/conf/eth0/promote_secondaries", []byte("1"), 0o600))
	holding(t)
	take(t, l, netip.MustParseAddr("192.0.2.11"))
	assign(t, l, "192.0.2.11/24")
	wait.For(t, "the node's own stands first", func() bool {
		var first []string
		for _, a := range on(t, l) {
			if a.IP.To4() != nil && a.Flags&unix.IFA_F_SECONDARY == 0 {
				first = append(first, a.IP.String())
			}
		}
		return fmt.Sprint(first) == fmt.Sprint([]net.IP{net.IPv4(192, 0, 2, 11)}) && isOn(t, l, kept[0].addr)
	})
}
