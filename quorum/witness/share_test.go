package witness

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/disk/journal"
	"quorate/quorum"
	"quorate/test/kit/wait"
)

// export is a fake file server with NFSv4 lock semantics: a client whose lease has expired keeps its lock
// until another client requests it, and then each write through the old descriptor fails.
type export struct {
	dir    string
	unsafe bool // locks are not enforced between clients

	mu     sync.Mutex
	holder *handle // the holder of the lock; only one file is ever locked
}

// client is one mount of the fake file server.
type client struct {
	e   *export
	dir string

	mu      sync.Mutex
	cut     chan struct{} // set while the client cannot reach the server; closed on reconnection
	expired bool          // its lease is over

	beforeWrite atomic.Pointer[func()] // lets a test delay writes, but no other calls
}

type clientNode struct {
	*fs.LoopbackNode
	c *client
}

func (n *clientNode) WrapChild(_ context.Context, ops fs.InodeEmbedder) fs.InodeEmbedder {
	return &clientNode{ops.(*fs.LoopbackNode), n.c}
}

type handle struct {
	*fs.LoopbackFile
	c    *client
	lost bool // guarded by the export's lock
}

func newExport(t *testing.T) *export { return &export{dir: t.TempDir()} }

func (e *export) mount(t *testing.T) *client {
	t.Helper()
	c := &client{e: e, dir: t.TempDir()}
	root := &fs.LoopbackRoot{Path: e.dir}
	root.RootNode = &clientNode{&fs.LoopbackNode{RootData: root}, c}
	s, err := fs.Mount(c.dir, root.RootNode, &fs.Options{EnableLocks: true, DirectMountStrict: true})
	if err != nil {
		t.Skip("no file system can be mounted here: ", err)
	}
	t.Cleanup(func() {
		c.heal()
		if err := s.Unmount(); err != nil {
			t.Error(err)
		}
	})
	return c
}

func (c *client) hang() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut = make(chan struct{})
}

// expire ends the lease of a client that hangs.
func (c *client) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expired = true
}

// heal reconnects a client to the server.
func (c *client) heal() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cut != nil {
		close(c.cut)
		c.cut = nil
	}
	c.expired = false
}

func (c *client) isExpired() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.expired
}

// reach waits until the client reaches the server.
func (c *client) reach() {
	c.mu.Lock()
	cut := c.cut
	c.mu.Unlock()
	if cut != nil {
		<-cut
	}
}

func (n *clientNode) handle(fh fs.FileHandle, flags uint32, errno syscall.Errno) (*handle, uint32, syscall.Errno) {
	if errno != 0 {
		return nil, 0, errno
	}
	return &handle{LoopbackFile: fh.(*fs.LoopbackFile), c: n.c}, flags | fuse.FOPEN_DIRECT_IO, 0
}

func (n *clientNode) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	n.c.reach()
	return n.handle(n.LoopbackNode.Open(ctx, flags&^syscall.O_DIRECT))
}

func (n *clientNode) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (*fs.Inode, fs.FileHandle, uint32, syscall.Errno) {
	n.c.reach()
	inode, fh, more, errno := n.LoopbackNode.Create(ctx, name, flags&^syscall.O_DIRECT, mode, out)
	h, more, errno := n.handle(fh, more, errno)
	return inode, h, more, errno
}

func (h *handle) Read(ctx context.Context, buf []byte, off int64) (fuse.ReadResult, syscall.Errno) {
	h.c.reach()
	return h.LoopbackFile.Read(ctx, buf, off)
}

func (h *handle) Write(ctx context.Context, data []byte, off int64) (uint32, syscall.Errno) {
	h.c.reach()
	if delay := h.c.beforeWrite.Load(); delay != nil {
		(*delay)()
	}
	h.c.e.mu.Lock()
	lost := h.lost
	h.c.e.mu.Unlock()
	if lost {
		return 0, syscall.EIO
	}
	return h.LoopbackFile.Write(ctx, data, off)
}

// Flush is part of closing, which waits for the server.
func (h *handle) Flush(ctx context.Context) syscall.Errno {
	h.c.reach()
	return h.LoopbackFile.Flush(ctx)
}

func (h *handle) Setlk(_ context.Context, _ uint64, lk *fuse.FileLock, _ uint32) syscall.Errno {
	h.c.reach()
	e := h.c.e
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case lk.Typ == syscall.F_UNLCK:
		e.drop(h)
	case h.lost:
		return syscall.EIO
	case e.holder == nil || e.holder == h || e.unsafe:
		e.holder = h
	case e.holder.c.isExpired():
		e.holder.lost = true
		e.holder = h
	default:
		return syscall.EAGAIN
	}
	return 0
}

func (h *handle) Release(ctx context.Context) syscall.Errno {
	h.c.reach()
	h.c.e.mu.Lock()
	h.c.e.drop(h)
	h.c.e.mu.Unlock()
	return h.LoopbackFile.Release(ctx)
}

func (e *export) drop(h *handle) {
	if e.holder == h {
		e.holder = nil
	}
}

// share returns the witness's share as a client sees it. The file system check is disabled.
func (c *client) share() *Share {
	return NewShare(ShareOptions{Folder: NewFolder(c.dir, cluster, "1"), ClusterID: cluster, Guarded: func(string) error { return nil }})
}

// logged is a voter that has its log open.
type logged struct {
	voter
	j    *journal.Journal
	kept []string
}

var ctxb = context.Background()

func (c *client) host(t *testing.T, id uint64, leader *atomic.Uint64, begun chan<- *logged) *Host {
	return StartHost(Options{
		ClusterID: cluster, Voter: 1 << 32, Node: id, Every: 20 * time.Millisecond, Log: zap.NewNop(),
		Timing: quorum.Timing{Window: 400 * time.Millisecond, MaxGap: 400 * time.Millisecond},
		Open:   c.share().Open,
		Situation: func() quorum.Situation {
			return quorum.Situation{Self: id, Leader: leader.Load(), Wanted: true}
		},
		Start: func(h Hosted) (Instance, error) {
			v := &logged{Hosted: h, done: make(chan struct{})}
			j, kept, err := journal.Open(ctxb, h.Device, h.Journal)
			if errors.Is(err, journal.ErrForeign) {
				j, err = journal.Create(ctxb, h.Device, h.Journal, nil)
			}
			if err != nil {
				return nil, err
			}
			v.j = j
			for _, r := range kept.Records {
				v.kept = append(v.kept, string(r))
			}
			begun <- v
			return v, nil
		},
	})
}

// TestShareIsTakenWhenItsServerBreaksTheLock checks that a silent host keeps the witness until its NFS lease
// expires, that its later writes have no effect, and that the next host has everything it acknowledged.
func TestShareIsTakenWhenItsServerBreaksTheLock(t *testing.T) {
	e := newExport(t)
	a, b := e.mount(t), e.mount(t)
	if err := a.share().Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	var leader atomic.Uint64
	leader.Store(1)
	onA, onB := make(chan *logged, 9), make(chan *logged, 9)
	hostA, hostB := a.host(t, 1, &leader, onA), b.host(t, 2, &leader, onB)
	stopped := false
	defer func() {
		a.heal()
		hostA.Stop()
		if !stopped {
			hostB.Stop()
		}
	}()
	first := <-onA
	if err := errors.Join(first.j.Append(ctxb, []byte("one")), first.Confirm(ctxb)); err != nil {
		t.Fatal(err)
	}
	if err := b.share().Probe(ctxb); err != nil {
		t.Fatal(err)
	}

	a.hang()
	leader.Store(0)
	wait.For(t, "the lock is not broken yet", func() bool { return strings.Contains(hostB.Status().Reason, "has not broken it") })
	select {
	case <-onB:
		t.Fatal("node b took over the witness while node a still held the lock")
	default:
	}
	a.expire()
	second := <-onB
	if second.Generation != 2 || len(second.kept) != 1 || second.kept[0] != "one" {
		t.Fatalf("after the takeover, generation = %d with records %v; want 2 with [one]", second.Generation, second.kept)
	}
	if err := errors.Join(second.j.Append(ctxb, []byte("two")), second.Confirm(ctxb)); err != nil {
		t.Fatal(err)
	}

	late := make(chan error, 1)
	go func() { late <- first.j.Append(ctxb, []byte("late")) }()
	a.heal()
	<-late
	if err := first.Confirm(ctxb); err == nil {
		t.Fatal("Confirm of node a succeeded after its lock was broken, want an error")
	}
	wait.For(t, "a has noticed", first.stopped.Load)
	wait.For(t, "a watches", func() bool { return hostA.Status().State == "watching" })
	leader.Store(2)
	if err := second.Confirm(ctxb); err != nil {
		t.Fatal(err)
	}

	hostB.Stop()
	stopped = true
	leader.Store(1)
	third := <-onA
	if third.Generation != 3 || strings.Join(third.kept, " ") != "one two" {
		t.Fatalf("after the second takeover, generation = %d with records %v; want 3 with [one two]", third.Generation, third.kept)
	}
	logs, err := filepath.Glob(filepath.Join(e.dir, "*", logPrefix+"*"))
	if err != nil || len(logs) > 2 {
		t.Fatalf("log files = %v, %v; want at most 2", logs, err)
	}
}

// TestShareWhoseLocksDoNotHoldIsRefused checks that a share whose locks do not work between clients is
// refused.
func TestShareWhoseLocksDoNotHoldIsRefused(t *testing.T) {
	e := newExport(t)
	a, b := e.mount(t), e.mount(t)
	if err := a.share().Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	if err := a.share().Format(ctxb, 0); !errors.Is(err, os.ErrExist) {
		t.Fatalf("Format of an existing witness = %v, want ErrExist", err)
	}
	place, err := a.share().Open(ctxb)
	if err != nil {
		t.Fatal(err)
	}
	defer place.Close()
	if _, err := place.Take(ctxb, quorum.Beat{}); err != nil {
		t.Fatal(err)
	}
	if err := b.share().Probe(ctxb); err != nil {
		t.Fatal(err)
	}
	e.mu.Lock()
	e.unsafe = true
	e.mu.Unlock()
	if err := b.share().Probe(ctxb); !errors.Is(err, ErrUnguarded) {
		t.Fatalf("Probe of a share with broken locks = %v, want ErrUnguarded", err)
	}
	other := NewShare(ShareOptions{Folder: b.share().folder, ClusterID: "another", Guarded: func(string) error { return nil }})
	if err := other.Probe(ctxb); !errors.Is(err, ErrForeign) {
		t.Fatalf("Probe of another cluster's share = %v, want ErrForeign", err)
	}
	if err := NewShare(ShareOptions{Folder: a.share().folder, ClusterID: cluster}).Probe(ctxb); !errors.Is(err, ErrUnguarded) {
		t.Fatalf("Probe on a FUSE file system = %v, want ErrUnguarded", err)
	}
}

// TestShareIsFoundAgainAfterATakeoverThatDidNotEnd checks that a host that dies before its first heartbeat
// leaves the witness unchanged, and that its leftover log is not used by another incarnation.
func TestShareIsFoundAgainAfterATakeoverThatDidNotEnd(t *testing.T) {
	e := newExport(t)
	a := e.mount(t)
	if err := a.share().Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	opt := Options{ClusterID: cluster, Voter: 1 << 32, Node: 1, Clock: realClock{}}
	seen := quorum.Beat{}
	for i := range 4 {
		if i == 3 {
			opt.Incarnation++
		}
		place, err := a.share().Open(ctxb)
		if err != nil {
			t.Fatal(err)
		}
		held, err := place.Take(ctxb, seen)
		if err != nil {
			t.Fatal(err)
		}
		half, err := held.Log(ctxb, opt.Voter, seen, quorum.Beat{Generation: seen.Generation + 1, Host: 1})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := journal.Create(ctxb, half.Device, half.Journal, []byte("half")); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(held.Release(ctxb), place.Close()); err != nil {
			t.Fatal(err)
		}
		if place, err = a.share().Open(ctxb); err != nil {
			t.Fatal(err)
		}
		now, err := take(ctxb, place, opt, seen, quorum.Decision{})
		if err != nil {
			t.Fatal(err)
		}
		_, kept, err := journal.Open(ctxb, now.log.Device, now.log.Journal)
		if i == 0 || i == 3 {
			if !errors.Is(err, journal.ErrForeign) {
				t.Fatalf("opening the log = %v with snapshot %s, want ErrForeign", err, kept.Snapshot)
			}
			_, err = journal.Create(ctxb, now.log.Device, now.log.Journal, []byte("whole"))
		} else if string(kept.Snapshot) != "whole" {
			t.Fatalf("snapshot of the log = %q, want \"whole\"", kept.Snapshot)
		}
		if err := errors.Join(err, now.release(time.Minute), place.Close()); err != nil {
			t.Fatal(err)
		}
		seen = now.beat
		seen.Counter, seen.Released = seen.Counter+1, true
	}
	if err := a.share().Remove(ctxb); err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadDir(e.dir); err != nil || len(left) > 0 {
		t.Fatalf("share after Remove contains %v (error %v), want it empty", left, err)
	}
}

// TestLogThatMayBeUsedIsNotRemoved checks that a log whose name may be reused is kept, because a hung removal
// could delete a later host's log.
func TestLogThatMayBeUsedIsNotRemoved(t *testing.T) {
	s := newExport(t).mount(t).share()
	if err := s.Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	for _, b := range []quorum.Beat{{Generation: 6, Host: 3}, {Generation: 7, Host: 2}, {Generation: 8, Host: 1}, {Generation: 8, Host: 2}} {
		if err := s.files.Create(ctxb, s.logOf(b), []byte("log")); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.removeLogs(ctxb, quorum.Beat{Generation: 7, Host: 2}); err != nil {
		t.Fatal(err)
	}
	left, err := s.files.Logs(ctxb, s.folder)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, path := range left {
		names = append(names, filepath.Base(path))
	}
	if got := strings.Join(names, " "); got != "log.7.2 log.8.1 log.8.2" {
		t.Errorf("remaining logs = %s, want log.7.2 log.8.1 log.8.2", got)
	}
}

// TestHostDoesNotWaitForAFileServerThatIsAway checks that a host reports an unreachable share, and stops on
// request although it cannot close its files.
func TestHostDoesNotWaitForAFileServerThatIsAway(t *testing.T) {
	e := newExport(t)
	a := e.mount(t)
	if err := a.share().Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	var leader atomic.Uint64
	leader.Store(1)
	begun := make(chan *logged, 9)
	host := a.host(t, 1, &leader, begun)
	if err := (<-begun).Confirm(ctxb); err != nil {
		t.Fatal(err)
	}
	a.hang()
	wait.For(t, "it says so", func() bool { return host.Status().State == "unreachable" })
	ended := make(chan struct{})
	go func() { host.Stop(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		t.Error("Stop has not returned after 30s while the file server is unreachable")
		a.heal()
		<-ended
	}
}

// A heartbeat that arrived after the next takeover would name the earlier log again, and the witness would lose entries.
func TestClosedHeadKeepsItsLockUntilAnAbandonedWriteReturns(t *testing.T) {
	e := newExport(t)
	a, b := e.mount(t), e.mount(t)
	if err := a.share().Format(ctxb, 0); err != nil {
		t.Fatal(err)
	}
	open := func(c *client) Place {
		place, err := c.share().Open(ctxb)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = place.Close() })
		return place
	}
	former, next := open(a), open(b)
	held, err := former.Take(ctxb, quorum.Beat{})
	if err != nil {
		t.Fatal(err)
	}
	writing, abandon := context.WithCancel(ctxb)
	defer abandon()
	delayed, deliver := context.WithCancel(ctxb)
	defer deliver()
	delay := func() {
		abandon()
		<-delayed.Done()
	}
	a.beforeWrite.Store(&delay)
	late := quorum.Beat{Generation: 1, Host: 1, Counter: 7}
	if err := held.WriteHead(writing, encodeBeat(late), beatOffset); !errors.Is(err, context.Canceled) {
		t.Fatalf("the delayed write returned %v, want it abandoned", err)
	}
	if err := former.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := next.Take(ctxb, quorum.Beat{}); !errors.Is(err, disk.ErrConflict) {
		t.Fatalf("a takeover during the write returned %v, want a conflict", err)
	}

	deliver()
	wait.For(t, "the lock is released", func() bool {
		_, err := next.Take(ctxb, quorum.Beat{})
		return err == nil
	})
	if got, _, err := readHead(ctxb, next, cluster, 0); err != nil || got != late {
		t.Errorf("the next host reads %+v, %v; want %+v", got, err, late)
	}
}

// TestFileServerThatHangsCostsBoundedThreads checks that calls return when their context ends, and that the
// number of hung calls is bounded.
func TestFileServerThatHangsCostsBoundedThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCalls()
		server := make(chan struct{})
		var begun atomic.Int32
		for range 3 * maxHanging {
			ctx, cancel := context.WithTimeout(ctxb, time.Second)
			err := c.do(ctx, func() error { begun.Add(1); <-server; return nil })
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("call to a hung server = %v, want DeadlineExceeded", err)
			}
			cancel()
		}
		if n := begun.Load(); n != maxHanging {
			t.Fatalf("%d calls reached the hung server, want %d", n, maxHanging)
		}
		close(server)
		synctest.Wait()
		if err := c.do(ctxb, func() error { return nil }); err != nil {
			t.Fatal(err)
		}
	})
}

var _ disk.Device = patientDevice{}
