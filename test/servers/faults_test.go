package servers

import (
	"testing"
	"time"
)

// powerCut cuts the power of s1; firstHour already covers s2.
func powerCut(t *testing.T, b *bed) {
	app := b.needApp(t, b.s1)
	b.s1.cutPower(t)
	b.s2.awaitVM(t, "app", b.s2)
	app.check(t, b.s2, 2)
	b.boot(t, b.s1)
	b.awaitHealthy(t)
	app.check(t, b.s1, 2)
}

// The watchdogs of a server, by their names in /dev.
const (
	// emulatedWatchdog keeps real time. So it resets the slow server if one pet is missed, where noded allows for three.
	emulatedWatchdog = "watchdog0"
	// softWatchdog keeps the server's time. It exists after `modprobe softdog`.
	softWatchdog = "watchdog1"
)

// armWatchdog makes noded use a watchdog until its next start.
func (s *server) armWatchdog(t *testing.T, device string) {
	s.run(t, "echo 'watchdog: /dev/"+device+"' >>/etc/quorate/noded.yaml && systemctl reload noded")
	s.await(t, "grep -x active /sys/class/watchdog/"+device+"/state")
	s.run(t, "sed -i /^watchdog/d /etc/quorate/noded.yaml && sync /etc/quorate/noded.yaml /etc/quorate")
}

// watchdog checks that the watchdog device resets a server whose noded hangs.
func watchdog(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	b.s2.armWatchdog(t, emulatedWatchdog)
	app.check(t, b.s1, 1)

	monitor := b.s2.monitor(t)
	defer monitor.Close()
	fired := monitor.Subscribe("WATCHDOG")
	b.s2.run(t, "systemctl kill --kill-whom=main --signal=STOP noded")
	select {
	case _, ok := <-fired.C():
		if !ok {
			t.Fatal("s2 went off, but not by its watchdog")
		}
	case <-time.After(patience):
		t.Fatal("the watchdog did not reset s2")
	}
	b.s2.awaitPower(t, false)
	b.boot(t, b.s2)
	b.awaitHealthy(t)
	app.check(t, b.s1, 2)
}

// systemDisk makes a server's root file system full, and then read-only.
func systemDisk(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	for _, c := range []struct{ fault, repair string }{
		{"fallocate -l 100G /filler || dd if=/dev/zero of=/filler bs=4k oflag=append conv=notrunc || true", "rm /filler"},
		// As after an I/O error: SysRq-u remounts file systems read-only although files are open for writing.
		{"echo u >/proc/sysrq-trigger", "mount -o remount,rw /"},
	} {
		t.Cleanup(func() { b.s2.try(c.repair) })
		b.startOn(t, "app", b.s2)
		b.s2.run(t, c.fault)
		for _, s := range b.servers() {
			await(t, "a problem with the system disk in the status on "+s.name, func() error {
				// The log of the database notices a full disk only when it grows.
				b.s1.try("clusterctl events add 'a note'")
				_, err := s.try("clusterctl status | grep -i 'system disk'")
				return err
			})
		}
		app.check(t, b.s1, 1)
		b.s2.run(t, c.repair)
		b.s1.awaitStatus(t, "the recovery of s2", func(st status) bool { return st.healthy() && !st.hasProblem("system disk") })
		app.check(t, b.s2, 1)
	}
}
