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
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// started runs a holder with a clock that the test controls, and a channel that counts its kills.
func started(t *testing.T) (dir string, now *atomic.Int64, kills chan struct{}, ended chan error) {
	t.Helper()
	dir = t.TempDir()
	now = &atomic.Int64{}
	kills = make(chan struct{}, 8)
	ended = make(chan error, 1)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		ended <- Run(ctx, Options{
			RunDir: dir, Clock: func() time.Duration { return time.Duration(now.Load()) },
			Kill: func() int { kills <- struct{}{}; return 1 }, Log: zaptest.NewLogger(t),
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
	return dir, now, kills, ended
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
	dir, _, kills, _ := started(t)
	c := connected(t, dir)
	r, w, err := os.Pipe()
	must(t, err)
	must(t, c.Lease(time.Hour))
	must(t, c.Put(Mount{Name: "v", Dev: w, Init: []byte{1, 0, 2}, Meta: []byte("a")}))
	must(t, c.Put(Mount{Name: "v", Init: []byte{1, 0, 2}, Meta: []byte("b")})) // updates only the state
	must(t, w.Close())
	must(t, c.Close())
	c = connected(t, dir)
	names, until, err := c.List()
	must(t, err)
	if len(names) != 1 || names[0] != "v" || until != time.Hour {
		t.Fatalf("List = %v, %v, want [v], 1h", names, until)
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
	if len(kills) != 0 {
		t.Error("the holder killed VMs although the lease was valid")
	}
}

// TestLeaseEndsWithoutNoded checks that the holder kills the VMs and closes the mounts when the lease expires
// without a noded, and leaves that to a connected noded that has reported the expiry.
func TestLeaseEndsWithoutNoded(t *testing.T) {
	dir, now, kills, ended := started(t)
	c := connected(t, dir)
	r, w, err := os.Pipe()
	must(t, err)
	must(t, c.Put(Mount{Name: "v", Dev: w}))
	must(t, w.Close())
	must(t, c.Lease(0))
	now.Store(int64(2 * time.Second))
	if _, _, err := c.List(); err != nil || len(kills) != 0 {
		t.Fatalf("with noded connected: List = %v, %d kills, want no error and no kills", err, len(kills))
	}
	must(t, c.Close())
	err = <-ended
	ended <- err
	must(t, err)
	if len(kills) != 2 { // the second kill catches a VM that was being started
		t.Errorf("got %d kills after the lease expired, want 2", len(kills))
	}
	if _, err := io.ReadAll(r); err != nil {
		t.Error(err)
	}
	must(t, r.Close())
	if _, err := Dial(dir); err == nil {
		t.Error("Dial succeeded after the holder exited")
	}
}

// TestLeaseEndsWhileNodedHangs checks that the holder kills the VMs if a connected noded reports neither a
// renewal nor the end of an expired lease.
func TestLeaseEndsWhileNodedHangs(t *testing.T) {
	dir, now, kills, ended := started(t)
	c := connected(t, dir)
	r, w, err := os.Pipe()
	must(t, err)
	must(t, c.Put(Mount{Name: "v", Dev: w}))
	must(t, w.Close())
	for i := range 10 { // late renewals
		must(t, c.Lease(time.Duration(i+1)*time.Second))
		now.Store(int64(i+1) * int64(time.Second))
	}
	must(t, c.Lease(time.Minute))
	if len(kills) != 0 {
		t.Fatalf("got %d kills while the lease was renewed, want 0", len(kills))
	}
	now.Store(int64(time.Minute))
	for err == nil { // each message makes the holder check the clock
		err = c.Lease(time.Minute)
		now.Add(int64(hangLimit / 4))
	}
	if looked := time.Duration(now.Load()) - time.Minute; looked < hangLimit {
		t.Errorf("the holder waited %v for noded, want at least %v", looked, hangLimit)
	}
	err = <-ended
	ended <- err
	must(t, err)
	if len(kills) != 2 {
		t.Errorf("got %d kills after the lease expired, want 2", len(kills))
	}
	must(t, c.Close())
	must(t, r.Close())
}
