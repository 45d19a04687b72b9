package servers

import (
	"strings"
	"testing"
)

// staleProcesses lists the processes of noded that run code from a replaced file.
const staleProcesses = `for pid in $(pidof noded); do grep -l 'r-xp.*(deleted)$' /proc/$pid/maps || true; done`

// needrestart covers an update of libc with needrestart in non-interactive mode.
func needrestart(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	noAlarms := b.expectNoAlarms(t)
	qemu := b.s1.qemuPID(t, "app")
	out := b.s1.run(t, "cd /usr/lib/x86_64-linux-gnu && cp -p libc.so.6 libc.new && mv libc.new libc.so.6 && needrestart 2>&1")
	if _, deferred, _ := strings.Cut(out, "being deferred"); !strings.Contains(deferred, "noded.service") {
		t.Errorf("needrestart did not defer the restart of noded")
	}
	b.awaitHealthy(t)
	b.s1.run(t, "systemctl reload noded")
	b.s1.await(t, `test -z "$(`+staleProcesses+`)"`)
	app.check(t, b.s2, 1)
	if now := b.s1.qemuPID(t, "app"); now != qemu {
		t.Errorf("QEMU PID after reloading noded = %s, want %s unchanged", now, qemu)
	}
	b.s2.run(t, "ping -c 1 -W 10 192.168.100.200")
	noAlarms()
}

func restartUnits(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	noAlarms := b.expectNoAlarms(t)
	for _, c := range []struct {
		command string
		drains  bool
	}{
		{"systemctl restart clusterd", false},
		{"systemctl restart noded", true},
		{"systemctl restart quorate-drain", true},
		{"systemctl restart clusterd noded", true},
		{"systemctl stop clusterd; systemctl stop noded; systemctl start clusterd", true},
	} {
		qemu := b.s2.qemuPID(t, "app")
		b.s2.run(t, c.command)
		b.awaitHealthy(t)
		b.s1.awaitVM(t, "app", b.s2)
		app.check(t, b.s1, 1)
		if moved := b.s2.qemuPID(t, "app") != qemu; moved != c.drains {
			t.Errorf("%s: the VM was migrated: %v, want %v", c.command, moved, c.drains)
		}
	}
	noAlarms()

	// systemd starts a noded that has crashed again at once, and it takes the volumes over from its holder.
	qemu := b.s2.qemuPID(t, "app")
	b.s2.run(t, "systemctl kill --kill-whom=main --signal=KILL noded")
	app.check(t, b.s2, 1)
	if now := b.s2.qemuPID(t, "app"); now != qemu {
		t.Errorf("QEMU PID after a crash of noded = %s, want %s unchanged", now, qemu)
	}
}

// reboot reboots a server on which the VM runs. The VM must leave in time, and come back.
func (b *bed) reboot(t *testing.T, s *server, g *guest) {
	noAlarms := b.expectNoAlarms(t)
	s.try("systemctl reboot") // the connection may close first
	s.awaitPower(t, false)
	b.other(s).awaitVM(t, g.name, b.other(s))
	g.awaitWrites(t)
	b.boot(t, s)
	b.awaitHealthy(t)
	s.awaitVM(t, g.name, s)
	noAlarms()
}

func reboots(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	for _, s := range []*server{b.s2, b.s1} {
		b.startOn(t, "app", s)
		b.reboot(t, s, app)
		app.check(t, s, 1)
	}
}

func removal(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	b.markUnusable(t)
	noAlarms := b.expectNoAlarms(t)
	b.s2.run(t, "NEEDRESTART_SUSPEND=1 apt-get purge -q -y quorate")
	b.s1.awaitVM(t, "app", b.s1)
	app.check(t, b.s1, 1)
	noAlarms()
	const leftovers = `pidof noded clusterd qemu-system-x86_64; grep -e quorate -e ClusterStorage /proc/mounts; ` +
		`grep -rli quorate /etc/needrestart /etc/apparmor.d/local`
	b.s2.await(t, `set +e; left=$(`+leftovers+`); echo "$left"; test -z "$left"`)
	b.s2.run(t, "test -e /var/lib/quorate/identity")
}

// upgrade upgrades from the previous release, node by node, with needrestart.
func upgrade(t *testing.T, b *bed) {
	b.reset(t)
	b.install(t, "previous.deb")
	b.create(t)
	b.awaitHealthy(t)
	b.createVM(t, "app", "guest.raw", "--network br0")
	b.startOn(t, "app", b.s1)
	app, qemu := b.observe(t, "app"), b.s1.qemuPID(t, "app")
	for _, s := range []*server{b.s2, b.s1} {
		s.run(t, "apt-get install -q -y -o Dpkg::Options::=--force-confold "+sharePath+"/current.deb")
		s.await(t, `test -z "$(`+staleProcesses+`)"`)
		b.awaitHealthy(t)
		app.check(t, s, 1)
	}
	if now := b.s1.qemuPID(t, "app"); now != qemu {
		t.Errorf("QEMU PID after the upgrade = %s, want %s unchanged", now, qemu)
	}
	b.s1.await(t, "grep machine.slice /proc/"+qemu+"/cgroup")
	b.s1.run(t, "clusterctl cluster upgrade && clusterctl live-migrate app --to s2")
	app.check(t, b.s1, 1)
	b.s2.checkFastDisks(t, "app")
	b.s2.run(t, "test $(cat /proc/sys/fs/aio-max-nr) -gt 65536")
	b.s1.run(t, "clusterctl vm set app --upgrade-devices && clusterctl vm stop app --hard && clusterctl vm start app")
	app.check(t, b.s1, 2)
	b.markUsable(t)
}
