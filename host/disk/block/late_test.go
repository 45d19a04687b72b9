package block

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/scsi"
)

// busy is a fake kernel whose only path responds to probes immediately, and to other commands as the test
// specifies.
type busy struct {
	*hanging
	do func(cdb []byte) (scsi.Result, error)
}

func (b *busy) paths(string) ([]string, error) { return []string{"sda"}, nil }

func (b *busy) command(fd int, cdb []byte, dir scsi.Direction, data []byte, limit time.Duration) (scsi.Result, error) {
	if r, err := b.hanging.command(fd, cdb, dir, data, limit); err != nil {
		return r, err
	}
	return b.do(cdb)
}

func busyDevice(t *testing.T, do func(cdb []byte) (scsi.Result, error)) (*busy, *device) {
	t.Helper()
	b := &busy{hanging: newHanging(), do: func([]byte) (scsi.Result, error) { return scsi.Result{}, nil }}
	d := newDevice("sda", Options{}, b, newQueue())
	must(t, d.first())
	t.Cleanup(func() { must(t, d.Close()) })
	b.do = do
	return b, d
}

func (d *device) run(cdb byte, patience time.Duration) error {
	_, err := scsi.Run(context.Background(), d, "command", scsi.Command{CDB: []byte{cdb}, Patience: patience})
	return err
}

const opFlush, opWrite = 0x91, 0x8a

// TestLongFlush checks that a long flush that delays a write does not drop a responsive path, and that both
// commands fail quickly once the path stops responding.
func TestLongFlush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := make(chan struct{})
		b, d := busyDevice(t, func(cdb []byte) (scsi.Result, error) {
			if cdb[0] == opFlush || cdb[0] == opWrite {
				<-free
			}
			if cdb[0] == opWrite {
				time.Sleep(time.Second) // the unit executes it after the flush
			}
			return scsi.Result{}, nil
		})
		both := func() chan error {
			done := make(chan error)
			go func() { done <- d.run(opFlush, time.Minute) }()
			go func() { done <- d.run(opWrite, 0) }()
			return done
		}
		session := d.Session()
		done := both()
		time.Sleep(40 * time.Second)
		close(free)
		must(t, errors.Join(<-done, <-done))
		if d.Session() != session {
			t.Error("a responsive path was abandoned during a long flush")
		}
		free = make(chan struct{})
		done = both()
		time.Sleep(40 * time.Second)
		b.set("sda", true)
		cut := time.Now()
		for range 2 {
			if err := <-done; !errors.Is(err, disk.ErrPathLost) {
				t.Errorf("command on the cut path = %v, want ErrPathLost", err)
			}
		}
		if took := time.Since(cut); took > 3*defaultTimeout {
			t.Errorf("the commands detected the lost path only after %v", took)
		}
		b.set("sda", false)
		close(free)
		time.Sleep(time.Second) // the bubble's clock; lets the write end
	})
}

// TestWriteThatAResetDropped has the target silently drop a write at another node's reset. The write is
// finished once the kernel has aborted it.
func TestWriteThatAResetDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var told atomic.Bool
		_, d := busyDevice(t, func(cdb []byte) (scsi.Result, error) {
			switch {
			case cdb[0] == opWrite && !told.Load():
				time.Sleep(kernelTimeout)
				return scsi.Result{}, errTimedOut
			case cdb[0] == 0 && !told.Load():
				told.Store(true)
				return scsi.Result{Status: 2, Key: 6, ASC: 0x29, ASCQ: 3}, nil
			}
			return scsi.Result{}, nil
		})
		session := d.Session()
		err := d.run(opWrite, 0)
		var ua *disk.AttentionError
		if !errors.As(err, &ua) || !ua.Reservation() || disk.Uncertain(err) {
			t.Fatalf("dropped write = %v, want a unit attention for the reset", err)
		}
		if err := d.run(opWrite, 0); !errors.As(err, &ua) {
			t.Errorf("write = %v, want the reset's unit attention", err)
		}
		must(t, d.run(opWrite, 0))
		if d.Session() != session || d.Lingers() {
			t.Error("the path was abandoned after a reset dropped a write, want the same session and no lingering command")
		}
	})
}
