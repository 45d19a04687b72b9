package servers

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// vlanOverBond checks that a guest reaches a guest in its VLAN on the other server, and no other guest.
func vlanOverBond(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	b.s1.run(t, "clusterctl vnet add DMZ --bridge br0 --vlan 42")
	t.Cleanup(func() { b.s1.run(t, "clusterctl vnet remove DMZ") })
	for vm, on := range map[string]*server{"caller": b.s1, "callee": b.s2} {
		b.createVM(t, vm, map[string]string{"caller": "caller.raw", "callee": "guest.raw"}[vm], "--network DMZ")
		b.deleteAfterwards(t, vm)
		b.startOn(t, vm, on)
	}
	callee := b.macOf(t, "callee").String()
	awaitNewReplies := func() {
		t.Helper()
		count := "grep -c 'reached " + callee + "' /run/quorate/machines/caller/console.log || true"
		before, _ := strconv.Atoi(b.s1.run(t, count))
		b.s1.await(t, fmt.Sprintf("test $(%s) -gt %d", count, before+1))
	}
	awaitNewReplies()

	active := b.s1.run(t, "cat /sys/class/net/bond0/bonding/active_slave")
	b.s1.setCable(t, active, false)
	awaitNewReplies()
	b.s1.setCable(t, active, true)
	b.s1.run(t, "networkctl reconfigure bond0")
	awaitNewReplies()
	if log := b.s1.run(t, "sort -u /run/quorate/machines/caller/console.log"); strings.Contains(log, app.mac.String()) {
		t.Errorf("a guest in VLAN 42 reached the untagged guest %s", app.mac)
	}

	if out, _ := b.s1.try("clusterctl validate"); !strings.Contains(out, "tagged frames pass between all nodes in VLAN 42") {
		t.Errorf("validate does not confirm VLAN 42:\n%s", out)
	}
	// The switch port loses all tagged frames. This computer's kernel need not know VLANs for that.
	local(t, "tc", "qdisc", "add", "dev", "s2eno2", "clsact")
	defer local(t, "tc", "qdisc", "delete", "dev", "s2eno2", "clsact")
	for _, way := range []string{"ingress", "egress"} {
		local(t, strings.Fields("tc filter add dev s2eno2 "+way+" protocol 802.1q u32 match u32 0 0 action mirred egress redirect dev lo")...)
	}
	if out, _ := b.s1.try("clusterctl validate"); !strings.Contains(out, "VLAN 42 is missing on the switch port of s2's eno2") {
		t.Errorf("validate does not name the port of s2's eno2:\n%s", out)
	}
}
