package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

const (
	// address is the node's address.
	address = "10.0.0.1"
	// patience is the timeout for every wait.
	patience = 90 * time.Second
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run runs a program, and returns its combined output.
func run(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// mustRun is like run, but fails the test on error.
func mustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := run(name, args...)
	if err != nil {
		t.Fatalf("%s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func ctl(t *testing.T, args ...string) string {
	t.Helper()
	return mustRun(t, "/usr/bin/clusterctl", args...)
}

// until polls a condition, and returns how long that took.
func until(t *testing.T, what string, ok func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	if !wait.True(patience, ok) {
		groups, _ := run("/usr/bin/clusterctl", "group", "show", "shop")
		journal, _ := run("journalctl", "--no-pager", "--lines=40", "--output=short-monotonic", "--identifier=systemd", "--identifier=noded",
			"--identifier=clusterd")
		t.Fatalf("timed out waiting until %s\n%s\n%s", what, groups, journal)
	}
	return time.Since(began)
}

// property returns a unit's property as systemd reports it.
func property(t *testing.T, unit, name string) string {
	t.Helper()
	return mustRun(t, "systemctl", "show", "--property="+name, "--value", unit)
}

// processes returns a unit's actual processes, regardless of systemd's view.
func processes(unit string) []string {
	var out []string
	for _, slice := range []string{"quorate.slice", "system.slice"} {
		b, _ := os.ReadFile(filepath.Join("/sys/fs/cgroup", slice, unit, "cgroup.procs"))
		out = append(out, strings.Fields(string(b))...)
	}
	return out
}

// refused checks that systemd refuses to start a unit on its own.
func refused(t *testing.T, unit, when string) {
	t.Helper()
	if out, err := run("systemctl", "start", unit); err == nil || !strings.Contains(out, "Assertion failed") {
		t.Errorf("%s: systemctl start %s = %v, want a failed assertion: %s", when, unit, err, out)
	}
	if p := processes(unit); len(p) > 0 {
		t.Errorf("%s: processes of %s = %v, want none", when, unit, p)
	}
}

// states returns the states of the shop's resources.
func states() map[string]string {
	out, _ := run("/usr/bin/clusterctl", "resource", "list", "shop", "-o", "json")
	var all []struct{ Name, State string }
	_ = json.Unmarshal([]byte(out), &all)
	by := map[string]string{}
	for _, r := range all {
		by[r.Name] = r.State
	}
	return by
}

// awaitShopRunning waits until the shop runs.
func awaitShopRunning(t *testing.T) time.Duration {
	t.Helper()
	return until(t, "all of the shop runs", func() bool {
		all := states()
		for _, state := range all {
			if state != "online" {
				return false
			}
		}
		return len(all) > 0 && len(processes("web.service")) > 0
	})
}

// hang freezes a daemon's main process until it is resumed or the case ends.
func hang(t *testing.T, daemon string) (goOn func()) {
	t.Helper()
	pid, err := strconv.Atoi(property(t, daemon, "MainPID"))
	must(t, err)
	must(t, unix.Kill(pid, unix.SIGSTOP))
	goOn = func() { _ = unix.Kill(pid, unix.SIGCONT) }
	t.Cleanup(goOn)
	return goOn
}

// inside runs all cases in the VM, in sequence.
func inside(t *testing.T) {
	mustRun(t, "systemctl", "start", "noded", "clusterd", "quorate-drain")
	until(t, "clusterd is there", func() bool { _, err := run("/usr/bin/clusterctl", "node", "enroll"); return err == nil })
	t.Log(ctl(t, "create", "--name", "units", "--node", address))
	ctl(t, "group", "create", "shop")
	t.Run("UnfitUnitsAreRefused", unfit)
	t.Run("UnitsStartAndStop", startAndStop)
	t.Run("UnitThatEndsIsStartedByTheCluster", endsAndStarts)
	t.Run("UnitEndsWithTheLease", func(t *testing.T) { leaseEnds(t, "clusterd") })
	t.Run("UnitEndsWhereNodedHangs", func(t *testing.T) { leaseEnds(t, "noded") })
	t.Run("UnitEndsWhereSystemdHangs", systemdHangs)
	t.Run("StartThatComesLateIsRefused", lateStart)
	t.Run("ShutdownWaitsForTheDrain", shutdown)
}

func unfit(t *testing.T) {
	defer mustRun(t, "systemctl", "disable", "--now", "web.service")
	mustRun(t, "systemctl", "enable", "--now", "web.service")
	defer mustRun(t, "systemctl", "unmask", "ready.service")
	mustRun(t, "systemctl", "mask", "ready.service")
	for unit, want := range map[string]string{
		"web.service": "on s1: web.service runs and starts at boot, but only the cluster may start it: " +
			"run `systemctl disable --now web.service`",
		"ready.service": "ready.service is masked: run `systemctl unmask ready.service`",
		"none.service":  "there is no unit none.service: install the package that contains it",
		"once.service":  "exits immediately after its start",
		"db.service": "db.service does not run a service itself: it only makes systemd start and stop other units, " +
			"and stays active when the service fails; use unit=db@15-main.service",
		"noded.service": "a part of the cluster software",
		"pg@.service":   "name one of its instances",
	} {
		out, err := run("/usr/bin/clusterctl", "resource", "add", "shop", "x", "--type", "service", "unit="+unit)
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("resource add with the unit %s = %v: %s; want an error with %q", unit, err, out, want)
		}
	}
}

func startAndStop(t *testing.T) {
	for name, unit := range map[string]string{
		"web": "web.service", "pg": "pg@main.service", "ready": "ready.service", "table": "table.service", "db": "db@15-main.service",
	} {
		ctl(t, "resource", "add", "shop", name, "--type", "service", "--looks-alive", "1s", "--restarts", "3", "unit="+unit)
	}
	until(t, "systemd was told", func() bool {
		return property(t, "web.service", "Slice") == "quorate.slice" && property(t, "db@15-main.service", "Slice") == "quorate.slice"
	})
	refused(t, "web.service", "before the group was started")
	t.Log("what a generator has systemd start is ", property(t, "db@15-main.service", "UnitFileState"))
	mustRun(t, "systemctl", "start", "db.service")
	if p := processes("db@15-main.service"); len(p) > 0 {
		t.Errorf("db.service started its instance: %v", p)
	}
	ctl(t, "group", "start", "shop")
	t.Log("they run after ", awaitShopRunning(t))
	for _, unit := range []string{"web.service", "pg@main.service", "ready.service", "table.service", "db@15-main.service"} {
		if state, at := property(t, unit, "ActiveState"), property(t, unit, "ControlGroup"); state != "active" ||
			unit != "table.service" && at != "/quorate.slice/"+unit {
			t.Errorf("%s is %s in cgroup %q, want active in quorate.slice", unit, state, at)
		}
	}
	ctl(t, "group", "stop", "shop")
	for _, gone := range []string{"/run/table"} {
		if _, err := os.Stat(gone); err == nil {
			t.Errorf("%s still exists after group stop", gone)
		}
	}
	if _, err := os.Stat("/run/stopped-in-good-order"); err != nil {
		t.Error("its stop command did not run")
	}
	refused(t, "web.service", "after the group was stopped")
	mustRun(t, "systemctl", "start", "web.timer")
	until(t, "the timer has tried", func() bool { return strings.Contains(property(t, "web.timer", "LastTriggerUSec"), ":") })
	refused(t, "web.service", "after its timer")

	ctl(t, "group", "create", "db")
	ctl(t, "resource", "add", "db", "broken", "--type", "service", "--restarts", "0", "--on-failure", "stay", "unit=broken.service")
	out, _ := run("/usr/bin/clusterctl", "group", "start", "db")
	until(t, "it is told why it does not start", func() bool {
		out, _ = run("/usr/bin/clusterctl", "resource", "list", "db")
		return strings.Contains(out, "b; no such database")
	})
	t.Log(out)
	ctl(t, "group", "stop", "db")
}

// endsAndStarts checks that the cluster, not systemd, restarts a unit with Restart=always.
func endsAndStarts(t *testing.T) {
	ctl(t, "group", "start", "shop")
	awaitShopRunning(t)
	was := property(t, "web.service", "MainPID")
	mustRun(t, "kill", "-9", was)
	t.Log("it runs again after ", until(t, "it runs again", func() bool {
		now := property(t, "web.service", "MainPID")
		return now != "0" && now != was && states()["web"] == "online"
	}))
	if n := property(t, "web.service", "NRestarts"); n != "0" {
		t.Errorf("systemd restarted the unit %s times, want 0", n)
	}
}

// awaitShopStopped waits until the shop has no process any more.
func awaitShopStopped(t *testing.T) time.Duration {
	t.Helper()
	return until(t, "nothing of the shop runs", func() bool {
		return len(processes("web.service"))+len(processes("pg@main.service"))+len(processes("ready.service")) == 0
	})
}

// leaseEnds lets the node's lease expire because a daemon hangs: either clusterd, the leader that grants it,
// or noded.
func leaseEnds(t *testing.T, hangs string) {
	awaitShopRunning(t)
	goOn := hang(t, hangs)
	t.Log("ended after ", awaitShopStopped(t))
	refused(t, "web.service", "without a lease")
	goOn()
	t.Log("serves again after ", awaitShopRunning(t))
}

// systemdHangs checks that lease expiry does not depend on systemd, and that systemd cannot restart the unit
// when it wakes.
func systemdHangs(t *testing.T) {
	awaitShopRunning(t)
	goOn := hang(t, "clusterd")
	freeze := func(is int) {
		must(t, os.WriteFile("/sys/fs/cgroup/init.scope/cgroup.freeze", []byte(fmt.Sprint(is)), 0))
	}
	defer freeze(0)
	freeze(1)
	t.Log("ended after ", awaitShopStopped(t))
	freeze(0)
	refused(t, "web.service", "after systemd woke")
	goOn()
	t.Log("serves again after ", awaitShopRunning(t))
}

// lateStart lets the lease expire while systemd is starting a unit. The rest of the start must never run.
func lateStart(t *testing.T) {
	ctl(t, "group", "create", "late")
	ctl(t, "resource", "add", "late", "slow", "--type", "service", "unit=slow.service")
	began := make(chan struct{})
	go func() {
		defer close(began)
		_, _ = run("/usr/bin/clusterctl", "group", "start", "late") // the result is awaited below
	}()
	begins := func() bool { _, err := os.Stat("/run/begins"); return err == nil }
	until(t, "it begins to start", begins)
	goOn := hang(t, "clusterd")
	awaitShopStopped(t)
	must(t, os.WriteFile("/run/go", nil, 0o600))
	until(t, "systemd has given the start up", func() bool { return property(t, "slow.service", "ActiveState") == "failed" })
	refused(t, "slow.service", "late")
	if _, err := os.Stat("/run/ran"); err == nil {
		t.Error("the unit ran without a lease")
	}
	goOn()
	<-began
	until(t, "it runs by the next lease", func() bool { _, err := os.Stat("/run/ran"); return err == nil })
	awaitShopRunning(t)
}

// shutdown checks that, although systemd stops all units at once, the groups' units stop only after the node
// was drained.
func shutdown(t *testing.T) {
	awaitShopRunning(t)
	must(t, os.RemoveAll("/run/stopped-in-good-order"))
	began := time.Now()
	mustRun(t, "systemctl", "stop", "quorate-drain", "web.service", "ready.service", "pg@main.service", "table.service")
	t.Log("stopped after ", time.Since(began))
	if _, err := os.Stat("/run/stopped-in-good-order"); err != nil {
		t.Error("its stop command did not run")
	}
	for _, state := range states() {
		if state != "offline" {
			t.Errorf("resource states = %v, want all offline", states())
			break
		}
	}
	refused(t, "web.service", "on a drained node")
}
