package servers

import (
	"strings"
	"testing"
)

// secondSite makes each server a cluster with a SAN of its own. Two VMs are tested at the second site, move there as
// planned, and come back when that site has lost its power.
func secondSite(t *testing.T, b *bed) {
	b.reset(t)
	b.install(t, "current.deb")
	for s, portal := range map[*server]string{b.s1: "192.168.0.1:3260", b.s2: "192.168.0.1:3261"} {
		s.run(t, "clusterctl create --name site-"+s.name+" --node "+s.name+" --quorum node-majority --portal "+portal)
		s.run(t, `clusterctl csv enable && clusterctl csv add`)
	}
	b.s1.run(t, "clusterctl replica peer add '"+b.s2.run(t, "clusterctl replica peer enroll")+"'")
	guests := map[string]*guest{}
	for _, name := range []string{"db", "app"} {
		b.createVM(t, name, "guest.raw", "--network br0")
		b.s1.run(t, "clusterctl vm set "+name+" --stop-timeout 1s") // the guest ignores the power button
		b.s1.run(t, "clusterctl vm start "+name+" && clusterctl replica enable "+name+" --every 24h && clusterctl replica sync "+name)
		guests[name] = b.observe(t, name)
	}
	app := guests["app"]

	replicated := app.history()
	b.s1.run(t, "clusterctl replica sync app")
	b.s2.run(t, "clusterctl replica test app --no-wait --bandwidth "+slowCopy)
	b.s2.awaitBootDuringCopy(t, "app-test")
	b.s2.run(t, "clusterctl vm stop --hard app-test")
	checkDisk(t, b.s2, "app-test", replicated)
	b.s2.run(t, "clusterctl vm delete app-test --yes")
	app.check(t, b.s1, 1)

	b.s2.run(t, "clusterctl replica failover db app --yes")
	for _, g := range guests {
		b.s2.awaitVM(t, g.name, b.s2)
		g.check(t, b.s2, 2)
	}

	replicated = app.history()
	if out := b.s2.run(t, "clusterctl replica sync db && clusterctl replica sync app"); strings.Contains(out, "unusable") {
		t.Error("a replica is unusable after the planned failover")
	}
	b.s2.cutPower(t)
	b.s1.await(t, "clusterctl events | grep 'site-s2 cannot be reached'")
	b.s1.run(t, "clusterctl replica failover db --force --yes")
	if out := b.s1.run(t, "clusterctl replica failover app --force --yes --no-wait --bandwidth "+slowCopy); strings.Contains(out, "Waiting") {
		t.Error("the second VM has waited for the lost site again")
	}
	lost := len(app.history())
	b.s1.awaitBootDuringCopy(t, "app")
	if last := app.awaitWrites(t); last.Errors != 0 {
		t.Errorf("after the forced failover, app got %d I/O errors, want 0", last.Errors)
	}
	checkDisk(t, b.s1, "app", replicated)
	checkDisk(t, b.s1, "app", app.history()[lost:])
	guests["db"].awaitWrites(t)
}
