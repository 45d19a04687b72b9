package block

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// hanging is a fake kernel whose paths can be cut. Commands then block, and continue when the path returns.
type hanging struct {
	mu    sync.Mutex
	cond  *sync.Cond
	cut   map[string]bool
	gone  map[string]bool // paths on which there is no such unit
	names []string        // of the paths, by their descriptors
	count int             // descriptors
	sent  []string        // the commands that reached the unit, each with its path
}

func newHanging() *hanging {
	h := &hanging{cut: map[string]bool{}, gone: map[string]bool{}}
	h.cond = sync.NewCond(&h.mu)
	return h
}

func (h *hanging) set(path string, cut bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.cut[path] = cut
	h.cond.Broadcast()
}

// lack makes a path report that the unit does not exist.
func (h *hanging) lack(path string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.gone[path] = true
}

func (h *hanging) paths(string) ([]string, error) { return []string{"sda", "sdb"}, nil }

func (h *hanging) open(path string) (int, int64, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.names = append(h.names, path)
	h.count++
	return len(h.names) - 1, 1 << 20, nil
}

func (h *hanging) close(int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count--
}

func (h *hanging) reach(fd int, what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	path := h.names[fd]
	for h.cut[path] {
		h.cond.Wait()
	}
	if what != "" {
		h.sent = append(h.sent, what+" by "+path)
	}
}

func (h *hanging) command(fd int, cdb []byte, _ scsi.Direction, _ []byte, _ time.Duration) (scsi.Result, error) {
	h.reach(fd, map[kind]string{write: "write", registration: "register"}[kindOf(cdb)])
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.gone[h.names[fd]] {
		return scsi.Result{Status: 2, Key: 5, ASC: 0x25}, nil
	}
	return scsi.Result{}, nil
}

func (h *hanging) failures(int) counter { return &fakeCounter{} }

func (h *hanging) reset(fd int) error {
	h.reach(fd, "reset")
	return nil
}

func (h *hanging) reached() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.sent)
}

func hangingDevice(t *testing.T) (*hanging, *device) {
	t.Helper()
	h := newHanging()
	d := newDevice("dm-0", Options{Timeout: time.Second}, h, newQueue())
	must(t, d.first())
	t.Cleanup(func() { must(t, d.Close()) })
	return h, d
}

func (d *device) attempt(k kind) error {
	cdb := map[kind][]byte{write: {0x8a}, registration: {0x5f, 6}, other: {0}}[k]
	var err error
	for range 4 {
		var ua *disk.AttentionError
		if _, err = d.Do(context.Background(), scsi.Command{CDB: cdb}); !errors.As(err, &ua) {
			break
		}
	}
	return err
}

// TestKeyWaitsForAbandonedWrites checks that a write held by the kernel takes effect neither under a later
// registration nor after a reset.
func TestKeyWaitsForAbandonedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, d := hangingDevice(t)
		h.set("sda", true)
		if err := d.attempt(write); !errors.Is(err, disk.ErrPathLost) {
			t.Fatalf("write on the cut path = %v, want ErrPathLost", err)
		}
		if !d.Lingers() {
			t.Fatal("Lingers() = false after a write on the cut path, want true")
		}
		for _, do := range []func() error{
			func() error { return d.attempt(registration) },
			func() error {
				ctx, cancel := context.WithTimeout(context.Background(), time.Second)
				defer cancel()
				return d.ResetUnit(ctx)
			},
		} {
			if err := do(); err == nil {
				t.Fatal("a command succeeded while the kernel held an abandoned write, want an error")
			}
		}
		must(t, d.attempt(write)) // by the other path
		if got := h.reached(); !slices.Equal(got, []string{"write by sdb"}) {
			t.Fatalf("the unit received %q, want only the write by sdb", got)
		}
		h.set("sda", false)
		synctest.Wait()
		if d.Lingers() {
			t.Fatal("Lingers() = true after the path was restored, want false")
		}
		must(t, d.attempt(registration))
		must(t, d.ResetUnit(context.Background()))
		if got := h.reached(); !slices.Equal(got, []string{"write by sdb", "write by sda", "register by sdb", "reset by sdb"}) {
			t.Fatalf("the unit received %q, want both writes, then the registration and the reset", got)
		}
	})
}

// TestNextPath checks that an unresponsive path is replaced by the next path under a new session, so that the
// gate verifies the key, and that commands bound to the old session are not executed.
func TestNextPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, d := hangingDevice(t)
		old := d.Session()
		must(t, d.attempt(write))
		h.set("sda", true)
		if err := d.attempt(other); !errors.Is(err, disk.ErrPathLost) {
			t.Fatalf("command on the cut path = %v, want ErrPathLost", err)
		}
		must(t, d.attempt(write))
		if d.Session() == old {
			t.Fatal("Session() is unchanged after the path changed, want a new session")
		}
		var ua *disk.AttentionError
		if _, err := d.Do(disk.OnSession(context.Background(), old), scsi.Command{CDB: []byte{0x8a}}); !errors.As(err, &ua) {
			t.Fatalf("write bound to the previous session = %v, want an AttentionError", err)
		}
		h.set("sdb", true)
		for range 5 {
			if err := d.attempt(write); !errors.Is(err, disk.ErrPathLost) {
				t.Fatalf("write with both paths cut = %v, want ErrPathLost", err)
			}
			time.Sleep(pathPause)
		}
		h.set("sda", false)
		h.set("sdb", false)
		time.Sleep(pathPause)
		must(t, d.attempt(write))
		synctest.Wait()
		if h.count != 1 {
			t.Errorf("%d descriptors are open, want 1", h.count)
		}
	})
}

// TestUnitIsGone checks that a unit is considered deleted only if every path reports it missing, and is
// otherwise used on a path that has it.
func TestUnitIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, d := hangingDevice(t)
		command := func() error {
			_, err := scsi.Run(context.Background(), d, "WRITE (16)", scsi.Command{CDB: []byte{0x8a}})
			if _, ok := errors.AsType[*disk.AttentionError](err); ok {
				_, err = scsi.Run(context.Background(), d, "WRITE (16)", scsi.Command{CDB: []byte{0x8a}})
			}
			return err
		}
		h.lack("sda")
		_ = command()
		must(t, command()) // by the other path
		h.set("sda", true)
		h.lack("sdb")
		_ = command()
		if err := command(); !errors.Is(err, disk.ErrPathLost) || errors.Is(err, disk.ErrNoUnit) {
			t.Fatalf("command with one unresponsive path = %v, want ErrPathLost without ErrNoUnit", err)
		}
		h.set("sda", false)
		synctest.Wait()
		time.Sleep(pathPause)
		for range 2 { // the second call is served from the cache
			if err := command(); !errors.Is(err, disk.ErrNoUnit) || !errors.Is(err, disk.ErrPathLost) || disk.Uncertain(err) {
				t.Fatalf("command when no path has the unit = %v, want a certain ErrNoUnit and ErrPathLost", err)
			}
		}
	})
}
