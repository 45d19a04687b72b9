//go:build cgo

package iscsi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/kit/skip"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// In the late write test, a victim process keeps 64 writes in flight on a slow LUN, without a gate. It is
// left running, killed or stopped, and then fenced, or the target restarts during the fence. Any write that
// takes effect after the proof is a failure. `make soak SUITE=fences` runs each case a hundred times.
const (
	lateSlots = 64
	lateSize  = 4 << 10
	lateDelay = 20 * time.Millisecond // latency of each write
	victimEnv = "QUORATE_TEST_VICTIM" // the URL of the LUN; makes the test binary a victim
	sizeEnv   = "QUORATE_TEST_WRITES" // bytes of each of the victim's writes instead of lateSize
	urlEnv    = "QUORATE_TEST_LUN"    // the URL of a LUN that may be overwritten, for TestBystander
	runsEnv   = "QUORATE_FENCE_RUNS"  // number of runs of each kind
)

// noReset is a LUN that only pretends to reset. It is the control, which shows that the test would detect a
// late write.
type noReset struct{ disk.LUN }

func (noReset) ResetUnit(context.Context) error { return nil }

// restarting is a LUN whose target restarts once during a fence: after the PREEMPT, during the reset, or
// after the reset.
type restarting struct {
	disk.LUN
	point   int
	once    sync.Once
	restart func()
}

const restartPoints = 3

func (r *restarting) Session() uint64 { return r.LUN.(disk.Sessioned).Session() }

func (r *restarting) Reserve(ctx context.Context, out disk.ReserveOut) error {
	err := r.LUN.Reserve(ctx, out)
	if r.point == 0 && out.Action == disk.Preempt {
		r.once.Do(r.restart)
	}
	return err
}

func (r *restarting) ResetUnit(ctx context.Context) error {
	var meanwhile sync.WaitGroup
	defer meanwhile.Wait()
	if r.point == 1 {
		meanwhile.Go(func() { r.once.Do(r.restart) })
	}
	err := r.LUN.ResetUnit(ctx)
	if r.point == 2 {
		r.once.Do(r.restart)
	}
	return err
}

// victim writes until it is rejected, and reports that. It has no gate, and simply retries after a new
// session or a unit attention. With several URLs it writes on a session to each.
func victim(urls string) int {
	ctx := context.Background()
	var luns []disk.LUN
	for url := range strings.FieldsSeq(urls) {
		l, err := Open(ctx, node(Options{URL: url}, "victim"))
		if err != nil {
			fmt.Println("failed", err)
			return 1
		}
		defer l.Close()
		if err := l.Reserve(ctx, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: 0xb, Persist: tgttest.LIO()}); err != nil {
			fmt.Println("failed", err)
			return 1
		}
		luns = append(luns, l)
	}
	size := lateSize
	if n, err := strconv.Atoi(os.Getenv(sizeEnv)); err == nil {
		size = n
	}
	var wg sync.WaitGroup
	var sent atomic.Int64
	for i := range lateSlots {
		wg.Go(func() {
			for n := 0; ; n++ {
				if sent.Add(1) == 2*lateSlots {
					fmt.Println("writing")
				}
				transfer := luns[i%len(luns)].WriteAt
				if os.Getenv(readsEnv) != "" {
					transfer = luns[i%len(luns)].ReadAt
				}
				err := transfer(ctx, bytes.Repeat([]byte{'v', byte(n)}, size/2), int64(i*lateSize))
				var ua *disk.AttentionError
				if err != nil && !errors.As(err, &ua) && !errors.Is(err, disk.ErrPathLost) {
					return
				}
			}
		})
	}
	wg.Wait()
	fmt.Println("refused")
	return 0
}

// readsEnv makes the victim read instead.
const readsEnv = "QUORATE_VICTIM_READS"

// TestFenceOfASilentReader fences a node that lost power or hangs during large reads. tgt acknowledges no reset while their data waits.
func TestFenceOfASilentReader(t *testing.T) {
	_, o := startTarget(t)
	ctx, lun := testContext(t), admitted(t, node(o, "a"), 0xa).LUN()
	t.Setenv(sizeEnv, fmt.Sprint(1<<20))
	t.Setenv(readsEnv, "1")
	cmd, _ := startVictim(t, URL(o.Portal, o.Target, o.LUN))
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	must(t, cmd.Process.Signal(syscall.SIGSTOP))
	_, err := disk.Fence(ctx, lun, disk.FenceRequest{
		Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly, VictimInitiator: node(o, "victim").InitiatorName,
	})
	must(t, err)
}

func startVictim(t *testing.T, url string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	exe, err := os.Executable()
	must(t, err)
	cmd := exec.Command(exe)
	cmd.Env = append(os.Environ(), victimEnv+"="+url)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	s := bufio.NewScanner(out)
	if !s.Scan() || s.Text() != "writing" {
		t.Fatalf("the victim printed %q, want \"writing\"", s.Text())
	}
	return cmd, s
}

func TestLateWrites(t *testing.T) {
	skip.IfShort(t)
	runs := 6
	if skip.All() {
		runs = 20
	}
	if tgttest.LIO() {
		runs = 5 // each run takes seconds
	}
	if v := os.Getenv(runsEnv); v != "" {
		var err error
		runs, err = strconv.Atoi(v)
		must(t, err)
	}
	var slow *slowFile
	target, o := startTarget(t, func(o *tgt.Options) {
		const size = 8 << 20
		slow = slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{delay: lateDelay})
		o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
	})
	o.LUN = 3
	// The restarts come last: a target that has restarted can lose its sessions once more.
	for _, mode := range []string{"alive", "killed", "stopped", "control", "restarted"} {
		t.Run(mode, func(t *testing.T) {
			runs := runs
			if mode == "restarted" && os.Getenv(runsEnv) == "" {
				runs = restartPoints // each run takes seconds
			}
			if mode == "stopped" && tgttest.LIO() {
				runs = 1 // LIO completes a reset only after it has timed out a silent initiator
			}
			var took []time.Duration
			late := int64(0)
			for n := range runs {
				d, stale := lateTrial(t, o, slow, mode, func(l disk.LUN) disk.LUN {
					return &restarting{LUN: l, point: n % restartPoints, restart: func() { must(t, target.Restart(context.Background())) }}
				})
				took = append(took, d)
				late += stale
			}
			slices.Sort(took)
			t.Logf("%d runs, a fence took %v (median) to %v; writes that landed after the proof: %d", runs, took[runs/2], took[runs-1], late)
			if late > 0 && mode != "control" {
				t.Errorf("%d writes landed after the proof, want none", late)
			}
			if late == 0 && mode == "control" && !tgttest.LIO() { // too few runs there
				t.Error("no late write was detected in the control without a reset, so the test cannot detect any")
			}
		})
	}
}

// lateTrial is one run; restarts makes a LUN whose target restarts under a fence.
func lateTrial(t *testing.T, o Options, slow *slowFile, mode string, restarts func(disk.LUN) disk.LUN) (took time.Duration, late int64) {
	t.Helper()
	ctx := testContext(t)
	l, err := Open(ctx, node(o, "fencer"))
	for errors.Is(err, disk.ErrPathLost) && ctx.Err() == nil { // the target has just restarted in the run before
		l, err = Open(ctx, node(o, "fencer"))
	}
	must(t, err)
	defer l.Close()
	g, err := disk.NewGuard(l, disk.GuardOptions{
		Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }, Persist: tgttest.LIO(),
	})
	must(t, err)
	must(t, g.Admit(ctx, 0xa))
	urls := []string{URL(o.Portal, o.Target, o.LUN)}
	for _, p := range disk.PathsOf(l) {
		if p.Portal != o.Portal {
			urls = append(urls, URL(p.Portal, o.Target, o.LUN))
		}
	}
	cmd, says := startVictim(t, strings.Join(urls, " "))
	defer func() { _ = cmd.Process.Kill(); _ = cmd.Wait() }()
	fencing := l
	switch mode {
	case "killed":
		must(t, cmd.Process.Kill())
	case "stopped":
		must(t, cmd.Process.Signal(syscall.SIGSTOP))
	case "control":
		fencing = noReset{l}
	case "restarted":
		fencing = restarts(l)
	}
	begin := time.Now()
	_, err = disk.Fence(ctx, fencing, disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
	for mode == "restarted" && errors.Is(err, disk.ErrNotFenced) && ctx.Err() == nil {
		// The target has lost the fencer's key too, so its gate registers the key again.
		awaitWrite(t, ctx, g, make([]byte, lateSize))
		_, err = disk.Fence(ctx, fencing, disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
	}
	landed := slow.landed.Load()
	took = time.Since(begin)
	must(t, err)
	mine := bytes.Repeat([]byte("F"), lateSlots*lateSize)
	awaitWrite(t, ctx, g, mine) // a target that has restarted can lose its sessions once more
	if mode != "killed" {
		must(t, cmd.Process.Signal(syscall.SIGCONT))
		if !says.Scan() || says.Text() != "refused" {
			t.Fatalf("the victim printed %q, want \"refused\"", says.Text())
		}
	}
	// Do several round trips to drain the target's queue.
	got := make([]byte, len(mine))
	for range 5 {
		must(t, g.WriteAt(ctx, mine[:lateSize], lateSlots*lateSize))
	}
	must(t, g.ReadAt(ctx, got, 0))
	late = slow.landed.Load() - landed
	if late == 0 && !bytes.Equal(got, mine) {
		t.Error("the data written after the proof was lost")
	}
	return took, late
}

// TestBystander checks that a third node that writes through its gate sees neither an error nor a long stall
// while another node is fenced.
func TestBystander(t *testing.T) {
	ctx := testContext(t)
	o := Options{URL: os.Getenv(urlEnv)}
	if o.URL == "" {
		_, o = startTarget(t, func(o *tgt.Options) {
			const size = 8 << 20
			slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{delay: lateDelay})
			o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
		})
		o.LUN = 3
	}
	permit := func() error { return nil }
	open := func(name string, key disk.Key) (disk.LUN, *disk.Guard) {
		l, err := Open(ctx, node(o, name))
		must(t, err)
		g, err := disk.NewGuard(l, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: permit})
		must(t, err)
		t.Cleanup(func() { g.Close() })
		must(t, g.Admit(ctx, key))
		return l, g
	}
	a, _ := open("a", 0xa)
	_, b := open("b", 0xb)
	_, c := open("c", 0xc)
	var wg sync.WaitGroup
	var stop atomic.Bool
	var worst, writes atomic.Int64
	for i := range 16 {
		wg.Go(func() {
			for !stop.Load() {
				begin := time.Now()
				if err := c.WriteAt(ctx, make([]byte, lateSize), int64(i*lateSize)); err != nil {
					t.Error(err)
					return
				}
				writes.Add(1)
				longest(&worst, time.Since(begin))
			}
		})
		wg.Go(func() {
			var err error
			for err == nil || errors.Is(err, disk.ErrPathLost) && ctx.Err() == nil { // the victim's session is terminated first
				err = b.WriteAt(ctx, make([]byte, lateSize), int64((16+i)*lateSize))
			}
			if !errors.Is(err, disk.ErrFenced) {
				t.Errorf("write of the fenced node = %v, want ErrFenced", err)
			}
		})
	}
	for writes.Load() < 32 && !t.Failed() {
		must(t, a.ReadAt(ctx, make([]byte, 512), 0))
	}
	begin := time.Now()
	_, err := disk.Fence(ctx, a, disk.FenceRequest{Own: 0xa, Victim: 0xb, Type: disk.WriteExclusiveRegistrantsOnly})
	must(t, err)
	took := time.Since(begin)
	for at := writes.Load() + 64; writes.Load() < at && !t.Failed(); {
		must(t, a.ReadAt(ctx, make([]byte, 512), 0))
	}
	stop.Store(true)
	wg.Wait()
	t.Logf("the fence took %v, the longest write of the bystander %v", took, time.Duration(worst.Load()))
	if time.Duration(worst.Load()) > 2*time.Second {
		t.Errorf("the bystander's longest write took %v, want at most 2s", time.Duration(worst.Load()))
	}
}

func longest(worst *atomic.Int64, d time.Duration) {
	for w := worst.Load(); int64(d) > w && !worst.CompareAndSwap(w, int64(d)); w = worst.Load() {
	}
}

// TestGuardOnTgt checks that the gate survives a target restart, which loses every key, and a lost session,
// which leaves a duplicate key. On LIO it runs with and without APTPL.
func TestGuardOnTgt(t *testing.T) {
	target, o := startTarget(t)
	guardRidesOut(t, target, o, false)
	if tgttest.LIO() {
		guardRidesOut(t, target, o, true)
	}
}

func guardRidesOut(t *testing.T, target tgttest.Target, o Options, persist bool) {
	t.Helper()
	ctx := testContext(t)
	for _, kind := range []disk.Type{disk.WriteExclusive, disk.WriteExclusiveRegistrantsOnly} {
		l, err := Open(ctx, node(o, "a"))
		must(t, err)
		g, err := disk.NewGuard(l, disk.GuardOptions{Type: kind, Permit: func() error { return nil }, Persist: persist})
		must(t, err)
		must(t, g.Admit(ctx, 0xa))
		b := bytes.Repeat([]byte{1}, 4096)
		must(t, g.WriteAt(ctx, b, 0))
		must(t, target.Restart(ctx))
		awaitWrite(t, ctx, g, b)
		breakSession(t, ctx, target, l)
		awaitWrite(t, ctx, g, b)
		r, err := l.Reservations(ctx)
		must(t, err)
		if len(r.Keys) != 1 || r.Type != kind {
			t.Errorf("type %d: reservations after a lost session = %+v, want that type with one key", kind, r)
		}
		must(t, l.Reserve(ctx, disk.ReserveOut{Action: disk.Clear, Key: 0xa}))
		must(t, g.Close())
	}
}

// awaitWrite retries a write until the path is back. Any error but a lost path fails the test.
func awaitWrite(t *testing.T, ctx context.Context, d disk.Device, b []byte) {
	t.Helper()
	for {
		err := d.WriteAt(ctx, b, 0)
		if err == nil {
			return
		}
		if !errors.Is(err, disk.ErrPathLost) {
			t.Fatalf("WriteAt = %v, want nil or ErrPathLost", err)
		}
	}
}
