package mount_test

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"quorate/csv"
	"quorate/csv/csvpb"
	"quorate/host/disk"
	"quorate/test/kit/wait"
)

// wire is a node's path to a LUN. It can be cut, and can drop the responses to writes that then take effect
// at an arbitrary later time.
type wire struct {
	disk.Device             // the normal session
	late        disk.Device // a second session, whose writes the target holds back

	mu       sync.Mutex
	cut      bool
	hang     chan struct{} // if not nil, a read signals this channel and never completes
	lose     int           // number of further writes whose responses are dropped
	underway sync.WaitGroup
	lost     int
}

func (w *wire) set(cut bool, lose int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut, w.lose = cut, lose
}

func (w *wire) pass() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cut {
		return disk.ErrPathLost
	}
	return nil
}

func (w *wire) ReadAt(ctx context.Context, p []byte, off int64) error {
	w.mu.Lock()
	hang := w.hang
	w.mu.Unlock()
	if hang != nil {
		hang <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	}
	if err := w.pass(); err != nil {
		return err
	}
	return w.Device.ReadAt(ctx, p, off)
}

func (w *wire) WriteAt(ctx context.Context, p []byte, off int64) error {
	w.mu.Lock()
	if w.lose > 0 {
		w.lose--
		w.lost++
		p := bytes.Clone(p)
		w.underway.Go(func() { _ = w.late.WriteAt(background, p, off) })
		w.mu.Unlock()
		return disk.ErrPathLost
	}
	w.mu.Unlock()
	if err := w.pass(); err != nil {
		return err
	}
	return w.Device.WriteAt(ctx, p, off)
}

func (w *wire) Flush(ctx context.Context) error {
	if err := w.pass(); err != nil {
		return err
	}
	return w.Device.Flush(ctx)
}

// pathRig returns a volume with node 1 behind a wire, and a file with one written block.
func pathRig(t *testing.T) (r *rig, mem *disk.Memory, w *wire, c *node, ino uint64) {
	t.Helper()
	mem = disk.NewMemory(64<<20, 512)
	r = newRig(t, func(node string) disk.Device { return mem.Nexus(node) })
	w = &wire{Device: mem.Nexus("node1"), late: mem.Nexus("late")}
	c = r.clientOn(1, w)
	i, err := c.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
	must(t, err)
	must(t, c.Write(i.Ino, bytes.Repeat([]byte{'a'}, 65536), 0))
	return r, mem, w, c, i.Ino
}

func reads(t *testing.T, c *node, ino uint64, want byte) {
	t.Helper()
	got := make([]byte, 4096)
	n, err := c.Read(ino, got, 0)
	must(t, err)
	if n != len(got) || !bytes.Equal(got, bytes.Repeat([]byte{want}, n)) {
		t.Fatalf("read %d bytes of %q, want %q", n, got[0], want)
	}
}

// TestRedirected checks that a node that has lost its path continues through the coordinator, which first
// terminates the node's outstanding commands. No I/O fails, and the node returns to direct access when the
// path is back.
func TestRedirected(t *testing.T) {
	r, mem, w, c, ino := pathRig(t)
	other := r.client(2)
	must(t, other.Open(ino))
	var supplanted []string
	r.supplanted = func(node string) error { supplanted = append(supplanted, node); return nil }
	release := mem.Hold("late")
	w.set(true, 1)
	r.lose(1, true)
	done := make(chan struct{})
	go func() {
		defer close(done)
		must(t, c.Write(ino, bytes.Repeat([]byte{'b'}, 4096), 0))
		must(t, c.Write(ino, bytes.Repeat([]byte{'c'}, 4096), 0))
		must(t, c.Write(ino, bytes.Repeat([]byte{'n'}, 100), 1<<20)) // new space, unaligned
		must(t, c.Sync(ino, false))
	}()
	wait.For(t, "the reset has begun", func() bool { return r.resetting.Load() > 0 })
	select {
	case <-done:
		t.Fatal("the call returned while a write was in progress")
	default:
	}
	release()
	<-done
	w.underway.Wait()
	if s := c.Status(); s.Access != csv.Redirected || s.Reason != csv.ReasonPathLost {
		t.Fatalf("Status = %+v, want redirected access because of a lost path", s)
	}
	if len(supplanted) != 1 || supplanted[0] != "node1" {
		t.Fatalf("supplanted sessions = %v, want only node1", supplanted)
	}
	reads(t, c, ino, 'c')
	reads(t, other, ino, 'c')
	// The redirected node sees the other node's writes, and vice versa.
	must(t, other.Write(ino, bytes.Repeat([]byte{'d'}, 4096), 0))
	reads(t, c, ino, 'd')
	must(t, c.Write(ino, bytes.Repeat([]byte{'e'}, 4096), 0))
	reads(t, other, ino, 'e')
	// Replace the coordinator while the node is redirected.
	r.mu.Lock()
	old := r.coord
	r.coord = nil
	r.mu.Unlock()
	old.Abandon()
	r.coordinate()
	must(t, c.Write(ino, bytes.Repeat([]byte{'f'}, 4096), 0))
	reads(t, other, ino, 'f')
	w.set(false, 0)
	r.lose(1, false)
	must(t, c.Write(ino, bytes.Repeat([]byte{'g'}, 4096), 0))
	if s := c.Status(); s.Access != csv.Direct {
		t.Fatalf("Status after the path was restored = %+v, want direct access", s)
	}
	reads(t, other, ino, 'g')
	if d := c.Redirected(); d <= 0 || d != c.Redirected() {
		t.Errorf("Redirected() = %v and then %v, want the same positive duration", d, c.Redirected())
	}
}

// forgetful is a coordinator's path to a LUN on which writes of the data in the field what get no response.
// The target holds the first such write back, and never receives the others.
type forgetful struct {
	disk.LUN
	late disk.Device
	what byte
	once sync.Once
	over sync.WaitGroup
}

func (f *forgetful) WriteAt(ctx context.Context, p []byte, off int64) error {
	if p[0] != f.what || p[len(p)-1] != f.what {
		return f.LUN.WriteAt(ctx, p, off)
	}
	f.once.Do(func() {
		p := bytes.Clone(p)
		_ = f.late.ReadAt(background, make([]byte, 512), 0) // consume the unit attention of a reset
		f.over.Go(func() { _ = f.late.WriteAt(background, p, off) })
	})
	return disk.ErrPathLost
}

// TestReadmissionWaitsForRedirectedWrites covers a redirected write that got no response. Once its path is
// back, the node repeats the write directly and then writes newer data. The redirected write must not take
// effect after that.
func TestReadmissionWaitsForRedirectedWrites(t *testing.T) {
	mem := disk.NewMemory(64<<20, 512)
	there := &forgetful{LUN: mem.Nexus("coordinator"), late: mem.Nexus("late"), what: 'c'}
	r := newRig(t, func(node string) disk.Device {
		if node == "coordinator" {
			return there
		}
		return mem.Nexus(node)
	})
	w := &wire{Device: mem.Nexus("node1")}
	c := r.clientOn(1, w)
	i, err := c.CreateOpen(&csvpb.Create{Dir: 1, Name: []byte("x"), Mode: regular})
	must(t, err)
	must(t, c.Write(i.Ino, bytes.Repeat([]byte{'a'}, 65536), 0))
	must(t, c.Sync(i.Ino, false))
	r.supplanted = func(string) error { return nil }
	w.set(true, 0)
	r.lose(1, true)
	must(t, c.Write(i.Ino, bytes.Repeat([]byte{'b'}, 4096), 0))
	release := mem.Hold("late")
	done := make(chan struct{})
	go func() {
		defer close(done)
		must(t, c.Write(i.Ino, bytes.Repeat([]byte{'c'}, 4096), 0))
		must(t, c.Write(i.Ino, bytes.Repeat([]byte{'d'}, 4096), 0))
	}()
	wait.For(t, "a write is in flight", func() bool { return mem.InFlight() > 0 })
	before := r.resetting.Load()
	w.set(false, 0)
	r.lose(1, false)
	wait.For(t, "the call has returned", func() bool {
		select {
		case <-done:
			return true
		default:
			return r.resetting.Load() > before
		}
	})
	release()
	<-done
	there.over.Wait()
	reads(t, c, i.Ino, 'd')
}

// TestBlockedReadIsRedirected checks that I/O that is waiting for a response, a session or other I/O is
// redirected as soon as the path is known to have been lost for long enough. The I/O does not wait for its
// own deadline or retry the path.
func TestBlockedReadIsRedirected(t *testing.T) {
	r, _, w, c, ino := pathRig(t)
	r.supplanted = func(string) error { return nil }
	asked := make(chan struct{})
	w.mu.Lock()
	w.hang = asked
	w.mu.Unlock()
	done := make(chan struct{})
	go func() { defer close(done); reads(t, c, ino, 'a') }()
	<-asked
	r.lose(1, true) // simulate noded's probe detecting the lost path meanwhile
	select {
	case <-done:
	case <-asked:
		t.Fatal("the client retried the lost path")
	}
	if s := c.Status(); s.Access != csv.Redirected {
		t.Fatalf("Status after the path was lost = %+v, want redirected access", s)
	}
}

// TestEvictedNodeWritesNothingRedirected checks that all I/O on a node's behalf has finished when its
// eviction completes.
func TestEvictedNodeWritesNothingRedirected(t *testing.T) {
	r, mem, w, c, ino := pathRig(t)
	r.supplanted = func(string) error { return nil }
	w.set(true, 0)
	r.lose(1, true)
	must(t, c.Write(ino, bytes.Repeat([]byte{'b'}, 4096), 0))
	release := mem.Hold("coordinator")
	go func() { _ = c.Write(ino, bytes.Repeat([]byte{'c'}, 4096), 0) }()
	wait.For(t, "a write is in flight", func() bool { return mem.InFlight() > 0 })
	evicted := make(chan struct{})
	go func() { defer close(evicted); r.coord.Evict(1) }()
	wait.For(t, "the session has ended", func() bool { return len(r.coord.Status().Sessions) == 0 })
	select {
	case <-evicted:
		t.Fatal("the node was evicted while a write on its behalf was in progress")
	default:
	}
	release()
	<-evicted
	c.Abort()
}
