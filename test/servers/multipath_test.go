package servers

import (
	"fmt"
	"strings"
	"testing"
)

// multipathSetup logs in to both portals with open-iscsi, with the timeouts that docs/howto/storage.md recommends.
const multipathSetup = `echo InitiatorName=iqn.2026-12.test:$(uname -n) >/etc/iscsi/initiatorname.iscsi
printf 'node.startup = automatic\nnode.session.timeo.replacement_timeout = 5\n' >>/etc/iscsi/iscsid.conf
printf 'defaults {\n  find_multipaths no\n}\nblacklist {\n  devnode "^vd"\n}\n' >/etc/multipath.conf
systemctl enable --now multipathd.service iscsid.service
for portal in 192.168.0.1:3261 192.168.1.1:3261; do iscsiadm -m discovery -t sendtargets -p $portal; done
systemctl enable --now open-iscsi.service`

// multipath tests a volume on the kernel's iSCSI initiator and dm-multipath.
func multipath(t *testing.T, b *bed) {
	b.needCluster(t)
	if _, err := b.s1.try("clusterctl csv show Multipath"); err != nil {
		b.runOnBoth(t, multipathSetup)
		for _, s := range b.servers() {
			s.await(t, "test $(ls /sys/block/dm-0/slaves | wc -l) = 2")
		}
		noAlarms := b.expectNoAlarms(t)
		device := b.s1.run(t, "ls /dev/disk/by-id/wwn-*")
		b.s1.run(t, "multipath -ll; clusterctl san list; clusterctl disk add "+device+" && clusterctl csv add --name Multipath")
		b.s2.await(t, "mountpoint /ClusterStorage/Multipath")
		noAlarms()
	}
	b.createVM(t, "database", "guest.raw", "--network br0 --volume Multipath")
	b.deleteAfterwards(t, "database")
	b.startOn(t, "database", b.s2)
	database := b.observe(t, "database")

	// The cable of the first storage network also leads to the witness, so only the array's portal is cut off.
	for _, portal := range []string{"192.168.0.1", "192.168.1.1"} {
		rule := "to " + portal + " ipproto tcp dport 3261 blackhole"
		b.s2.run(t, "ip rule add "+rule+" && ss -K dst "+portal+":3261")
		b.s2.await(t, "multipathd show paths | grep faulty")
		database.check(t, b.s2, 1)
		if out := b.s1.run(t, "clusterctl csv show Multipath"); strings.Contains(out, "redirected") {
			t.Errorf("s2 is redirected although it has a second path")
		}
		b.s2.run(t, "ip rule delete "+rule)
		b.s2.await(t, "test $(multipathd show paths | grep -c 'active *ready') = 2")
	}

	b.reboot(t, b.s2, database)
	database.check(t, b.s2, 1)
	fenceFrozenServer(t, b, database)
}

// fenceFrozenServer stops the CPU and the clock of s2. When it continues, it believes that it has its lease,
// so only the reservation keeps its copy of the VM from writing.
func fenceFrozenServer(t *testing.T, b *bed, g *guest) {
	const keys = "sg_persist --in --read-keys /dev/sda | grep '^ *0x' | sort -u"
	before := strings.Fields(b.s1.run(t, keys))
	monitor := b.s2.monitor(t)
	defer monitor.Close()
	must(t, monitor.Execute(t.Context(), "stop", nil, nil))
	defer monitor.Cont(t.Context())
	b.s1.awaitVM(t, g.name, b.s1)
	if after := strings.Fields(b.s1.run(t, keys)); len(before) != 2 || len(after) != 1 {
		// A third key would be one that s2 has left on a lost path before its reboot.
		t.Errorf("the LUN has the keys %q after the fence, and had %q: want one of two", after, before)
	}
	g.awaitWrites(t)
	must(t, monitor.Cont(t.Context()))
	b.s2.run(t, fmt.Sprintf("date -s @%d", b.now(t).Unix()))
	b.awaitHealthy(t)
	g.check(t, b.s2, 2)
}
