package netbridge

import (
	"maps"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

func TestSpanningTreeShowsWhenPortsForward(t *testing.T) {
	skip.IfShort(t)
	enterNamespace(t)
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("ip is missing; install Debian's iproute2")
	}
	for _, args := range []string{
		"quick up type bridge stp_state 1 forward_delay 200", "slow up type bridge stp_state 1 forward_delay 3000",
		"plain up type bridge", "unused type bridge stp_state 1",
	} {
		if out, err := exec.Command("ip", strings.Fields("link add "+args)...).CombinedOutput(); err != nil {
			t.Fatalf("ip link add %s: %v: %s", args, err, out)
		}
		name, _, _ := strings.Cut(args, " ")
		bridge, err := netlink.LinkByName(name)
		must(t, err)
		addLink(t, &netlink.Veth{LinkAttrs: named(name + "-port"), PeerName: name + "-peer"}, bridge)
		must(t, netlink.LinkSetUp(&netlink.Veth{LinkAttrs: named(name + "-peer")}))
	}
	var tree SpanningTree
	wait.For(t, "the port of the quick bridge forwards", func() bool {
		var err error
		tree, err = ReadSpanningTree()
		must(t, err)
		return tree.Ports["quick-port"].Forwarding
	})
	if want := map[string]time.Duration{"quick": 4 * time.Second, "slow": time.Minute}; !maps.Equal(tree.Delays, want) {
		t.Errorf("Delays = %v, want %v", tree.Delays, want)
	}
	if slow := tree.Ports["slow-port"]; len(tree.Ports) != 2 || slow.Bridge != "slow" || slow.Forwarding {
		t.Errorf("Ports = %+v, want quick-port, and slow-port blocked", tree.Ports)
	}
}
