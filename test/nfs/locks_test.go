package nfs

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"quorate/test/kit/wait"

	"golang.org/x/sys/unix"
)

// These tests check the NFSv4 behavior that a share witness relies on: locks, and writes through the
// descriptor that holds a lock.

// patience is the timeout for waits that span a lease, a grace period and the reconnection of clients.
const patience = 2 * time.Minute

// head opens a file of the share as the witness opens its own.
func (c *client) head(t *testing.T, name string) *os.File {
	t.Helper()
	f, err := os.OpenFile(filepath.Join(c.dir, "share", name), os.O_CREATE|os.O_RDWR|unix.O_DIRECT|unix.O_SYNC, 0o600)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func lock(f *os.File, kind int16) error {
	return unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind, Whence: io.SeekStart})
}

// block returns the data that one side writes: a single letter, repeated.
func block(letter string) []byte { return bytes.Repeat([]byte(letter), 4096) }

func put(f *os.File, letter string) error {
	_, err := f.WriteAt(block(letter), 0)
	return err
}

// checkFirstBlock fails unless the file's first block consists of the given letter.
func checkFirstBlock(t *testing.T, f *os.File, letter string) {
	t.Helper()
	b := make([]byte, 4096)
	if _, err := io.ReadFull(io.NewSectionReader(f, 0, 4096), b); err != nil || !bytes.Equal(b, block(letter)) {
		t.Errorf("first block of %s starts with %q, want a block of %s (read error: %v)", f.Name(), b[0], letter, err)
	}
}

// until polls a condition, and returns how long that took.
func until(t *testing.T, what string, ok func() bool) time.Duration {
	t.Helper()
	began := time.Now()
	if !wait.True(patience, ok) {
		t.Fatalf("timed out waiting until %s", what)
	}
	return time.Since(began)
}

// checkLockHeld checks that another client holds a lock.
func checkLockHeld(err error) bool { return errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) }

// awaitLock retries until it acquires a lock.
func awaitLock(t *testing.T, f *os.File) time.Duration {
	t.Helper()
	return until(t, "the lock on "+f.Name()+" is to be had", func() bool {
		err := lock(f, unix.F_WRLCK)
		if err != nil && !checkLockHeld(err) {
			t.Fatalf("take the lock: %v", err)
		}
		return err == nil
	})
}

// locksEndWithTheirHolder checks that a lock excludes the other client, and is free as soon as it is released
// or its process exits.
func locksEndWithTheirHolder(t *testing.T, a, b *client) {
	fa, fb := a.head(t, "ends"), b.head(t, "ends")
	t.Log("the first lock, past the grace period of a server that is new: ", awaitLock(t, fa))
	if err := lock(fb, unix.F_WRLCK); !checkLockHeld(err) {
		t.Fatalf("lock by b while a holds it = %v, want a conflict", err)
	}
	must(t, put(fa, "a"))
	checkFirstBlock(t, fb, "a")
	must(t, lock(fa, unix.F_UNLCK))
	must(t, lock(fb, unix.F_WRLCK))
	if err := lock(fa, unix.F_WRLCK); !checkLockHeld(err) {
		t.Fatalf("lock by a while b holds it = %v, want a conflict", err)
	}
	must(t, fb.Close()) // as the kernel does when a process exits
	must(t, lock(fa, unix.F_WRLCK))
}

// lockIsBrokenAndLost checks that a silent client's lock is broken when its lease has expired and another
// client requests it. Its pending and later writes must fail.
func lockIsBrokenAndLost(t *testing.T, a, b *client) {
	fa, fb := a.head(t, "broken"), b.head(t, "broken")
	awaitLock(t, fa)
	must(t, put(fa, "a"))
	a.pull(t)
	late := make(chan error, 1)
	go func() { late <- put(fa, "l") }()
	took := awaitLock(t, fb)
	t.Log("the server broke the lock of a silent client after ", took)
	if took < leaseSeconds*time.Second/2 {
		t.Errorf("the server broke the lock after %v, want at least half the lease", took)
	}
	must(t, put(fb, "b"))
	a.plug(t)
	began := time.Now()
	lost(t, "a write that was in flight", <-late)
	t.Log("the client knew after ", time.Since(began))
	lost(t, "a later write", put(fa, "l"))
	t.Log("the descriptor that lost its lock, asked to lock again: ", lock(fa, unix.F_WRLCK))
	lost(t, "a write after that", put(fa, "l"))
	checkFirstBlock(t, fb, "b")
	must(t, put(fb, "c"))
	if err := lock(a.head(t, "broken"), unix.F_WRLCK); !checkLockHeld(err) {
		t.Errorf("lock by a while b holds it = %v, want a conflict", err)
	}
}

func lost(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, unix.EIO) {
		t.Errorf("%s by a client that lost its lock = %v, want EIO", what, err)
	}
}

// lockIsReclaimed checks that a restarted server returns a lock only to its previous holder, and that a
// pending write completes.
func lockIsReclaimed(t *testing.T, s *server, a, b *client) {
	fa, fb := a.head(t, "reclaimed"), b.head(t, "reclaimed")
	awaitLock(t, fa)
	must(t, put(fa, "a"))
	s.stop(t)
	waiting, other := make(chan error, 1), make(chan error, 1)
	go func() { waiting <- put(fa, "w") }()
	go func() { other <- lock(fb, unix.F_WRLCK) }()
	s.start(t)
	began := time.Now()
	must(t, <-waiting)
	t.Log("the holder's write came through after ", time.Since(began))
	if err := <-other; !checkLockHeld(err) {
		t.Errorf("lock by b while a reclaims it = %v, want a conflict", err)
	}
	t.Log("the other was refused after ", time.Since(began))
	checkFirstBlock(t, fb, "w")
	must(t, put(fa, "a"))
	if err := lock(fb, unix.F_WRLCK); !checkLockHeld(err) {
		t.Errorf("lock by b after a reclaimed it = %v, want a conflict", err)
	}
}

// lostLockIsNotReclaimed checks that a client that lost its lock to another client cannot reclaim it by
// returning during the grace period after a server restart (RFC 8881, 8.4.3).
func lostLockIsNotReclaimed(t *testing.T, s *server, a, b *client) {
	fa, fb := a.head(t, "edge"), b.head(t, "edge")
	awaitLock(t, fa)
	must(t, put(fa, "a"))
	a.pull(t)
	awaitLock(t, fb)
	must(t, put(fb, "b"))
	s.stop(t)
	late := make(chan error, 1)
	go func() { late <- put(fa, "l") }()
	s.start(t)
	a.plug(t)
	must(t, put(fb, "c"))
	lost(t, "a write that was in flight", <-late)
	lost(t, "a later write", put(fa, "l"))
	checkFirstBlock(t, fb, "c")
}
