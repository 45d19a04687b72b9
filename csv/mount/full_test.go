package mount_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"quorate/host/disk"
)

// thin is a thin LUN that can report no space for writes that begin with "guest".
type thin struct {
	disk.Device
	full *atomic.Bool
}

func (d thin) WriteAt(ctx context.Context, p []byte, off int64) error {
	if d.full.Load() && bytes.HasPrefix(p, []byte("guest")) {
		return fmt.Errorf("%w (%w)", disk.ErrNoSpace, &disk.SenseError{Key: 7, ASC: 0x27, ASCQ: 7})
	}
	return d.Device.WriteAt(ctx, p, off)
}

// TestThinLUNIsFull checks that a writer gets the same error as on a full volume, and can continue once there
// is space.
func TestThinLUNIsFull(t *testing.T) {
	var full atomic.Bool
	open, guest := memoryLUN(256<<20), append([]byte("guest"), make([]byte, 4091)...)
	r := newRig(t, func(node string) disk.Device { return thin{open(node), &full} })
	n := r.mount(2)
	f, err := os.Create(filepath.Join(n.dir, "x"))
	must(t, err)
	defer f.Close()
	_, err = f.WriteAt(make([]byte, 4096), 0)
	must(t, err)
	full.Store(true)
	if _, err := f.WriteAt(guest, 0); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("WriteAt on a full thin LUN = %v, want ENOSPC", err)
	}
	// The same holds for a node whose I/O is redirected through the coordinator.
	r.supplanted = func(string) error { return nil }
	c := r.clientOn(3, &wire{Device: open(name(3)), cut: true})
	r.lose(3, true)
	i, err := c.Lookup(1, "x")
	must(t, err)
	redirected := make(chan error, 1)
	go func() { redirected <- c.Write(i.Ino, guest, 0) }()
	select {
	case err := <-redirected:
		if !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("redirected Write on a full thin LUN = %v, want ENOSPC", err)
		}
	case <-time.After(10 * time.Second):
		t.Error("redirected Write on a full thin LUN has not returned after 10s, want ENOSPC")
	}
	full.Store(false)
	_, err = f.WriteAt(guest, 0)
	must(t, err)
}
