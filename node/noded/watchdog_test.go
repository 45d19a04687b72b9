package noded

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quorate/test/kit/wait"
)

// dog is a fake watchdog that records whether it would have reset the node.
type dog struct {
	mu      sync.Mutex
	least   time.Duration // the shortest timeout that it accepts
	timeout time.Duration
	petted  time.Time
	pets    int
	bitten  bool
	stopped bool
}

func (d *dog) look() {
	d.bitten = d.bitten || !d.stopped && d.timeout > 0 && time.Since(d.petted) > d.timeout
}

func (d *dog) SetTimeout(t time.Duration) (time.Duration, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.look()
	d.timeout, d.petted = max(t, d.least), time.Now()
	return d.timeout, nil
}

func (d *dog) Pet() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.look()
	d.petted = time.Now()
	d.pets++
	return nil
}

func (d *dog) Disarm() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.look()
	d.stopped = true
	return nil
}

// has returns a condition on the watchdog's current state.
func (d *dog) has(what func(*dog) bool) func() bool {
	return func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.look()
		return what(d)
	}
}

func reset(d *dog) bool    { return d.bitten }
func disarmed(d *dog) bool { return d.stopped }

// workloads counts the cluster's workloads on a node.
type workloads struct {
	machines, unfrozen, disks atomic.Int32
	services                  cgroups
}

// guardedNode returns a node with a fake watchdog and adjustable workloads.
func guardedNode(t *testing.T) (r *rig, n *testNode, d *dog, has *workloads) {
	r = newRigWithShortLease(t)
	d = &dog{}
	has = &workloads{}
	r.services = &has.services
	r.adjust = func(o *Options) {
		o.Watchdog, o.OpenWatchdog = "/dev/watchdog", func(string) (Watchdog, error) { return d, nil }
		o.Machines = func() int { return int(has.machines.Load()) }
		o.Unfrozen = func() int { return int(has.unfrozen.Load()) }
		o.disks = func() []string { return make([]string, has.disks.Load()) }
	}
	n = r.start(1, 1)
	wait.For(t, "the watchdog is running", d.has(func(d *dog) bool { return d.pets > 2 }))
	if w := n.fetchStatus().Watchdog; w.GetDevice() != "/dev/watchdog" || w.TimeoutMs != 1000 || w.Fault != "" {
		t.Errorf("watchdog status = %v, want /dev/watchdog with 1000 ms and no fault", w)
	}
	return r, n, d, has
}

// TestWatchdogSparesAHarmlessNode checks that a node is not reset while it has a lease, holds its VMs or has no workloads,
// and that a clean stop of noded disarms the device.
func TestWatchdogSparesAHarmlessNode(t *testing.T) {
	r, n, d, has := guardedNode(t)
	has.machines.Store(2)
	has.disks.Store(1)
	has.services.start()
	n.kills = func() { has.machines.Store(0); has.disks.Store(0) }
	staysPetted := func(when string) {
		t.Helper()
		pets := 0
		d.has(func(d *dog) bool { pets = d.pets; return true })()
		wait.For(t, "the watchdog is still petted after its timeout "+when, d.has(func(d *dog) bool { return d.pets > pets+2*petsPerTimeout }))
	}
	r.lapse(n)
	staysPetted("while the VMs are held")
	r.expel(n)
	staysPetted("after the fence")
	must(t, n.Stop(background))
	if d.has(reset)() || !d.has(disarmed)() {
		t.Errorf("watchdog after Stop = %+v, want it disarmed and the node not reset", d)
	}
}

// TestWatchdogResetsANodeWithUnkillableWorkloads checks that such a node is reset once its lease has expired,
// even if noded stops.
func TestWatchdogResetsANodeWithUnkillableWorkloads(t *testing.T) {
	for what, begin := range map[string]func(*workloads){
		"VM":      func(l *workloads) { l.machines.Store(1); l.unfrozen.Store(1) },
		"service": func(l *workloads) { l.services.stuck = true; l.services.start() },
		"disk":    func(l *workloads) { l.disks.Store(1) },
	} {
		t.Run(what, func(t *testing.T) {
			r, n, d, has := guardedNode(t)
			begin(has)
			r.leader.set(r.leader.silent, 1, true)
			wait.For(t, "the status reports the reason", func() bool { return strings.Contains(n.fetchStatus().Watchdog.GetFault(), what) })
			must(t, n.Stop(background))
			wait.For(t, "the node is reset", d.has(reset))
			if d.has(disarmed)() {
				t.Error("the watchdog was disarmed although workloads could not be killed")
			}
		})
	}
}

// TestWatchdogIsDisarmedAfterKilledProcessesExit checks that a stopping noded waits for killed processes
// before it disarms the device.
func TestWatchdogIsDisarmedAfterKilledProcessesExit(t *testing.T) {
	_, n, d, has := guardedNode(t)
	has.machines.Store(1)
	n.kills = func() { time.AfterFunc(100*time.Millisecond, func() { has.machines.Store(0) }) }
	must(t, n.Stop(background))
	if d.has(reset)() || !d.has(disarmed)() {
		t.Errorf("watchdog after Stop = %+v, want it disarmed and the node not reset", d)
	}
}

// TestWatchdogThatIsNoLongerConfiguredIsStopped checks what a noded does with the device of a predecessor that was replaced or has crashed.
func TestWatchdogThatIsNoLongerConfiguredIsStopped(t *testing.T) {
	_, previous, _, _ := guardedNode(t)
	left, err := os.ReadFile(previous.armedWatchdog())
	must(t, err)
	for configured, wantStopped := range map[string]bool{"": true, "/dev/watchdog1": true, "/dev/watchdog": false} {
		r := newRigWithShortLease(t)
		dogs := map[string]*dog{"/dev/watchdog": {}, "/dev/watchdog1": {}}
		r.adjust = func(o *Options) {
			o.Watchdog, o.OpenWatchdog = configured, func(path string) (Watchdog, error) { return dogs[path], nil }
			must(t, os.MkdirAll(o.RunDir, 0o700))
			must(t, os.WriteFile(filepath.Join(o.RunDir, armedWatchdogFile), left, 0o600))
		}
		n := r.start(1, 1)
		if configured != "" {
			wait.For(t, configured+" is petted", dogs[configured].has(func(d *dog) bool { return d.pets > 0 }))
		}
		wait.For(t, "only a former device is stopped", dogs["/dev/watchdog"].has(func(d *dog) bool { return d.stopped == wantStopped }))
		must(t, n.Stop(background))
		if _, err := os.Stat(n.armedWatchdog()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("with the watchdog %q, the file that names a running device after Stop: %v, want none", configured, err)
		}
	}
}

// TestWatchdogReportsNoPassingDanger checks that a danger which has ended by the next check is no fault.
func TestWatchdogReportsNoPassingDanger(t *testing.T) {
	r, d := newRigWithShortLease(t), &dog{}
	var isOver atomic.Bool
	var alarms atomic.Int32
	r.adjust = func(o *Options) {
		o.Watchdog, o.OpenWatchdog = "/dev/watchdog", func(string) (Watchdog, error) { return d, nil }
		o.Log = o.Log.WithOptions(zap.Hooks(func(e zapcore.Entry) error {
			if e.Level >= zap.ErrorLevel {
				alarms.Add(1)
			}
			return nil
		}))
		isOver.Store(true)
		o.disks = func() []string {
			if isOver.Swap(true) {
				return nil
			}
			return []string{"/srv/files"}
		}
	}
	r.lapse(r.start(1, 1))
	isOver.Store(false)
	wait.For(t, "a check has seen the disk", isOver.Load)
	pets := 0
	d.has(func(d *dog) bool { pets = d.pets; return true })()
	wait.For(t, "the watchdog is petted again", d.has(func(d *dog) bool { return d.pets > pets }))
	if n := alarms.Load(); n > 0 {
		t.Errorf("%d errors were logged, want none", n)
	}
}

// TestWatchdogResetsANodeWhoseNodedHangs checks that the node is reset if noded hangs, even on a lock that is
// never released.
func TestWatchdogResetsANodeWhoseNodedHangs(t *testing.T) {
	_, n, d, _ := guardedNode(t)
	n.Keeper.mu.Lock()
	defer n.Keeper.mu.Unlock()
	wait.For(t, "the node is reset", d.has(reset))
}

// TestWatchdogBitesBeforeOthersTakeOver checks that a node whose noded hangs right after a renewal is reset
// before the lease expires.
func TestWatchdogBitesBeforeOthersTakeOver(t *testing.T) {
	for _, c := range []struct{ lease, beat, want time.Duration }{
		{3 * time.Second, 250 * time.Millisecond, 2 * time.Second},       // normal
		{1200 * time.Millisecond, 100 * time.Millisecond, time.Second},   // fast
		{10 * time.Second, time.Second, 8 * time.Second},                 // wan
		{600 * time.Millisecond, 50 * time.Millisecond, 1 * time.Second}, // devices support no shorter timeout
	} {
		if got := watchdogTimeout(c.lease, c.beat); got != c.want {
			t.Errorf("a lease of %v: %v, want %v", c.lease, got, c.want)
		}
	}
}

// TestInvalidWatchdogIsRefused checks that a path that is not a watchdog is refused, with a remedy.
func TestInvalidWatchdogIsRefused(t *testing.T) {
	if _, err := openWatchdog(filepath.Join(t.TempDir(), "none")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("openWatchdog of a missing device = %v, want ErrNotExist", err)
	}
	if _, err := openWatchdog("/dev/null"); err == nil {
		t.Error("openWatchdog accepted /dev/null")
	}
	ctx, cancel := context.WithTimeout(background, time.Second)
	defer cancel()
	k, err := New(Options{StateDir: "/s", RunDir: "/r", StorageDir: "/v", Listen: ":7401", Watchdog: "watchdog", Clock: BootTime})
	if err == nil {
		t.Errorf("New accepted a relative watchdog path, want an error (Stop = %v)", k.Stop(ctx))
	}
}
