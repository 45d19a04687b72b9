package tap

import (
	"errors"
	"net"
	"os"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// A bridge uses the lowest MAC address and the lowest MTU of its ports, unless they were configured.
func TestTapChangesNeitherAddressNorMTUOfItsBridge(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root to create a network namespace")
	}
	runtime.LockOSThread() // the thread ends with the test
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	address := net.HardwareAddr{0xfc, 0xff, 0xff, 0, 0, 1}
	bridge := &netlink.Bridge{Name: "br0"}
	uplink := &netlink.Veth{Name: "eth0", HardwareAddr: address, MTU: 9000, PeerName: "peer"}
	err = errors.Join(netlink.LinkAdd(bridge), netlink.LinkAdd(uplink), netlink.LinkSetMaster(uplink, bridge), Make("tap0", "br0", 0))
	if err != nil {
		t.Fatal(err)
	}
	for name, prefix := range map[string]byte{"br0": address[0], "tap0": 0xfe} {
		link, err := netlink.LinkByName(name)
		if err != nil {
			t.Fatal(err)
		}
		if got := link.Attrs(); got.HardwareAddr[0] != prefix || got.MTU != 9000 {
			t.Errorf("%s has the address %s and the MTU %d, want %x:… and 9000", name, got.HardwareAddr, got.MTU, prefix)
		}
	}
}
