package servers

import (
	"fmt"
	"math"
	"testing"
	"time"
)

// outageLength is how long the switch is off, by the servers' clocks.
const outageLength = 2 * time.Minute

// switchOff checks that no watchdog resets a server during an outage of all networks, that the guests continue with the right time, and
// that a power cut still fails over afterwards.
func switchOff(t *testing.T, b *bed) {
	app := b.needApp(t, b.s2)
	b.createVM(t, "web", "guest.raw", "--network br0")
	b.deleteAfterwards(t, "web")
	b.startOn(t, "web", b.s1)
	guests := map[*server]*guest{b.s1: b.observe(t, "web"), b.s2: app}
	t.Cleanup(func() { // noded.yaml no longer names the watchdog
		b.s1.run(t, "systemctl reload noded")
		b.s1.await(t, "grep -x inactive /sys/class/watchdog/"+softWatchdog+"/state")
	})
	for s := range guests {
		s.run(t, "modprobe softdog")
		s.armWatchdog(t, softWatchdog)
	}
	pids, before := map[*server]string{}, map[*server]reply{}
	for s, g := range guests {
		pids[s], before[s] = s.qemuPID(t, g.name), g.awaitCalibration(t)
	}

	t.Cleanup(func() { b.setSwitch(t, true) })
	b.setSwitch(t, false)
	time.Sleep(outageLength * slowdown)
	for s := range guests {
		if !s.powered() {
			t.Fatalf("%s went off during the outage, want its watchdog to accept held VMs", s.name)
		}
	}
	b.setSwitch(t, true)
	b.awaitHealthy(t)
	for s, g := range guests {
		g.check(t, b.other(s), 1)
		if pid := s.qemuPID(t, g.name); pid != pids[s] {
			t.Errorf("the process of %s is %s, want %s as before the outage", g.name, pid, pids[s])
		}
		g.checkClocks(t, s, before[s])
		s.run(t, "grep -x active /sys/class/watchdog/"+softWatchdog+"/state")
	}

	b.s2.cutPower(t)
	b.s1.awaitVM(t, "app", b.s1)
	app.check(t, b.s1, 2)
	guests[b.s1].check(t, b.s1, 1)
	b.boot(t, b.s2)
	b.awaitHealthy(t)
}

// setSwitch lets the ports of all servers forward frames, or drop them.
func (b *bed) setSwitch(t *testing.T, on bool) {
	for _, s := range b.servers() {
		s.disconnect() // a connection that has waited through the outage would resume only slowly
		for _, nic := range nics {
			if on {
				local(t, "ip", "link", "set", s.name+nic.name, "master", nic.network)
			} else {
				local(t, "ip", "link", "set", s.name+nic.name, "nomaster")
			}
		}
	}
}

// awaitCalibration waits until the guest has replied for long enough to measure the rate of its TSC, and returns its last reply.
func (g *guest) awaitCalibration(t *testing.T) (last reply) {
	await(t, "half a minute of replies of "+g.name, func() error {
		all := g.history()
		if last = all[len(all)-1]; last.at.Sub(all[0].at) < 30*time.Second {
			return fmt.Errorf("it has sent %d replies", len(all))
		}
		return nil
	})
	return last
}

// checkClocks checks that the guest's TSC has kept its rate since a reply, and that its RTC has the time of its server.
func (g *guest) checkClocks(t *testing.T, s *server, since reply) {
	t.Helper()
	serverTime := func() time.Duration {
		var seconds int64
		_, err := fmt.Sscan(s.run(t, "date +%s"), &seconds)
		must(t, err)
		return time.Duration(seconds) * time.Second
	}
	earliest, now, latest := serverTime(), g.awaitWrites(t), serverTime()
	rate := func(from, to reply) float64 { return float64(to.TSC-from.TSC) / to.at.Sub(from.at).Seconds() }
	if got, want := rate(since, now), rate(g.history()[0], since); math.Abs(got/want-1) > 0.1 {
		t.Errorf("across the outage the TSC of %s advanced by %.0f a second, want %.0f as before", g.name, got, want)
	}
	rtc, err := time.Parse("150405", fmt.Sprintf("%06x", now.RTC))
	must(t, err)
	const day, slack = 24 * time.Hour, 2 * time.Second
	timeOfDay := rtc.Sub(rtc.Truncate(day))
	if ahead := (timeOfDay - (earliest-slack)%day + day) % day; ahead > latest-earliest+2*slack {
		t.Errorf("the RTC of %s shows %v, want a time from %v to %v", g.name, timeOfDay, earliest%day, latest%day)
	}
}
