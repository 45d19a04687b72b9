package holder

import (
	"context"
	"io"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap/zaptest"

	"quorate/test/kit/wait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// calls counts what a holder has done to a node, which has as many VMs as machines says.
type calls struct{ machines, lapses, freezes, kills atomic.Int32 }

// started runs a holder with a clock that the test controls.
func started(t *testing.T) (dir string, now *atomic.Int64, did *calls, ended chan error) {
	t.Helper()
	dir = t.TempDir()
	now = &atomic.Int64{}
	did = &calls{}
	ended = make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		ended <- Run(ctx, Options{
			RunDir: dir, Clock: func() time.Duration { return time.Duration(now.Load()) },
			Kill: func() int { did.kills.Add(1); return 1 }, Lapse: func() { did.lapses.Add(1) }, Log: zaptest.NewLogger(t),
			Freeze: func() int { did.freezes.Add(1); return int(did.machines.Load()) },
		})
	}()
	t.Cleanup(func() {
		cancel()
		select {
		case err := <-ended:
			must(t, err)
		case <-time.After(time.Minute):
			t.Error("the holder did not exit within a minute")
		}
	})
	return dir, now, did, ended
}

func connected(t *testing.T, dir string) *Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := Await(ctx, dir)
	must(t, err)
	return c
}

// TestNextNodedGetsTheMounts checks that a new noded gets the descriptors and the state that its predecessor
// stored.
func TestNextNodedGetsTheMounts(t *testing.T) {
	dir, _, did, _ := started(t)
	c := connected(t, dir)
	r, w, err := os.Pipe()
	must(t, err)
	report(t, c, Lease{Until: time.Hour, Run: 2 * time.Hour})
	must(t, c.Put(Mount{Name: "v", Dev: w, Init: []byte{1, 0, 2}, Meta: []byte("a")}))
	must(t, c.Put(Mount{Name: "v", Init: []byte{1, 0, 2}, Meta: []byte("b")})) // updates only the state
	must(t, w.Close())
	must(t, c.Close())
	c = connected(t, dir)
	names, lease, err := c.List()
	must(t, err)
	if len(names) != 1 || names[0] != "v" || lease != (Lease{time.Hour, 2 * time.Hour}) {
		t.Fatalf("List = %v, %v, want [v], 1h and 2h", names, lease)
	}
	for range 2 { // the holder keeps the mount after Get
		m, err := c.Get("v")
		must(t, err)
		if string(m.Init) != "\x01\x00\x02" || string(m.Meta) != "b" {
			t.Fatalf("Get = %+v, want the Init and Meta of the last Put", m)
		}
		_, err = m.Dev.WriteString("x")
		must(t, err)
		must(t, m.Dev.Close())
	}
	if _, err := c.Get("w"); err == nil {
		t.Error("Get of the unknown mount w succeeded")
	}
	must(t, c.Drop("v"))
	got, err := io.ReadAll(r) // returns because the write end is closed everywhere
	must(t, err)
	if string(got) != "xx" {
		t.Errorf("read %q from the pipe, want \"xx\"", got)
	}
	must(t, r.Close())
	must(t, c.Close())
	if did.kills.Load()+did.freezes.Load() != 0 {
		t.Error("the holder stopped VMs although the lease was valid")
	}
}

func report(t *testing.T, c *Client, l Lease) (froze bool) {
	t.Helper()
	froze, err := c.Lease(l)
	must(t, err)
	return froze
}

// TestLeaseEndsWithoutNoded checks that a holder without VMs closes the mounts and exits when the lease expires.
func TestLeaseEndsWithoutNoded(t *testing.T) {
	dir, now, did, ended := started(t)
	c := connected(t, dir)
	r, w, err := os.Pipe()
	must(t, err)
	must(t, c.Put(Mount{Name: "v", Dev: w}))
	must(t, w.Close())
	report(t, c, Lease{Until: time.Second})
	now.Store(int64(2 * time.Second))
	must(t, c.Close())
	err = <-ended
	ended <- err
	must(t, err)
	if did.lapses.Load() != 1 {
		t.Errorf("the services were stopped %d times, want 1", did.lapses.Load())
	}
	if _, err := io.ReadAll(r); err != nil {
		t.Error(err)
	}
	must(t, r.Close())
	if _, err := Dial(dir); err == nil {
		t.Error("Dial succeeded after the holder exited")
	}
}

// TestLeaseEndsWhileNodedHangs checks that the holder stops the services with the leader's lease, freezes the VMs with the last one, and
// tells noded of that once.
func TestLeaseEndsWhileNodedHangs(t *testing.T) {
	dir, now, did, _ := started(t)
	did.machines.Store(1)
	c := connected(t, dir)
	defer c.Close()
	for i := range 10 { // late renewals
		report(t, c, Lease{Until: time.Duration(i+1) * time.Second})
		now.Store(int64(i+1) * int64(time.Second))
	}
	lease := Lease{Until: time.Minute, Run: time.Hour}
	if report(t, c, lease) || did.lapses.Load() != 0 {
		t.Fatal("the holder has acted while the lease was renewed")
	}
	froze := false
	passes := func(done *atomic.Int32) func() bool {
		return func() bool {
			now.Add(int64(lapseLimit))
			froze = report(t, c, lease) || froze // each message makes the holder check the clock
			return done.Load() > 0
		}
	}
	now.Store(int64(lease.Until))
	wait.For(t, "the services are stopped", passes(&did.lapses))
	if did.freezes.Load() != 0 {
		t.Fatal("the VMs were frozen although the volumes give a lease")
	}
	now.Store(int64(lease.Run))
	wait.For(t, "the VMs are frozen", passes(&did.freezes))
	renewed := Lease{Until: 2 * time.Hour}
	if froze = report(t, c, renewed) || froze; !froze || report(t, c, renewed) || did.kills.Load() != 0 {
		t.Errorf("freeze reported: %v, kills: %d; want one report and no kill", froze, did.kills.Load())
	}
}
