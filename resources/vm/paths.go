package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// paths is the run directory of one VM. Its methods return the files in it.
type paths string

func (p paths) file(name string) string { return filepath.Join(string(p), name) }

func (p paths) pidFile() string    { return p.file("qemu.pid") }
func (p paths) record() string     { return p.file("machine.yaml") }
func (p paths) lock() string       { return p.file("lock") }
func (p paths) log() string        { return p.file("qemu.log") }
func (p paths) console() string    { return p.file("console.sock") }
func (p paths) consoleLog() string { return p.file("console.log") }
func (p paths) vnc() string        { return p.file("vnc.sock") }

// agent is the port of the guest agent.
func (p paths) agent() string { return p.file("agent.sock") }

// qmp is the monitor for clusterd, qmpSpare is free for others, relay is the socket between the
// migration's relay and QEMU.
func (p paths) qmp() string      { return p.file("qmp.sock") }
func (p paths) qmpSpare() string { return p.file("qmp-spare.sock") }
func (p paths) relay() string    { return p.file("relay.sock") }

// medium records the file of an ISO image's block node.
func (p paths) medium(node string) string { return p.file("medium-" + node) }

// ErrBusy means that another process is starting or cleaning up the VM, or that the VM's process is about to
// exit.
var ErrBusy = errors.New("the VM is being started or cleaned up")

// tryHold takes the VM's lock, which is held while any process starts it or cleans up; ErrBusy
// if another process has it.
func (p paths) tryHold() (release func(), err error) {
	if err := os.MkdirAll(string(p), 0o700); err != nil {
		return nil, fmt.Errorf("vm: run directory: %w", err)
	}
	f, err := os.OpenFile(p.lock(), os.O_CREATE|os.O_RDWR|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("vm: %w", err)
	}
	switch err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); {
	case errors.Is(err, syscall.EWOULDBLOCK), errors.Is(err, syscall.EINTR):
		return nil, errors.Join(ErrBusy, f.Close())
	case err != nil:
		return nil, fmt.Errorf("vm: lock %s: %w", p.lock(), errors.Join(err, f.Close()))
	}
	return func() { _ = f.Close() }, nil // closing it releases the lock
}

// holdEvery is how often hold checks whether the lock is free.
const holdEvery = 20 * time.Millisecond

// hold is tryHold, but waits for the lock until ctx ends.
func (p paths) hold(ctx context.Context) (release func(), err error) {
	for {
		release, err := p.tryHold()
		if !errors.Is(err, ErrBusy) {
			return release, err
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("vm: lock %s: %w: %w", p.lock(), err, ctx.Err())
		case <-time.After(holdEvery):
		}
	}
}

// clear removes the files of a VM that has ended, except its logs.
func (p paths) clear() error {
	var errs []error
	for _, f := range []string{
		p.pidFile(), p.record(), p.console(), p.vnc(), p.qmp(), p.qmpSpare(), p.relay(), p.agent(), p.medium("iso"), p.medium("iso-2"),
	} {
		if err := os.Remove(f); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, fmt.Errorf("vm: %w", err))
		}
	}
	return errors.Join(errs...)
}
