package qmp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// Pair is the connection to the monitor of a QEMU that has yet to start.
//
// A client that connects to a listening monitor while QEMU starts may never get a response: the main loop can
// accept it while the monitor's thread takes the socket over (monitor_init_qmp in monitor/qmp.c of QEMU 7.2). A
// QEMU without a machine starts fast enough for that. A socket that is connected already avoids it.
type Pair struct {
	// Child is QEMU's end, for `-chardev socket,fd=N` without server=on.
	Child *os.File
	own   *os.File
}

// NewPair returns a connected pair, which the caller must close.
func NewPair() (*Pair, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("qmp: create a socket pair: %w", err)
	}
	return &Pair{Child: os.NewFile(uintptr(fds[0]), "qmp"), own: os.NewFile(uintptr(fds[1]), "qmp")}, nil
}

// Attach is like Dial, for a QEMU that was started with Child. The monitor stays open when the pair is closed.
func (p *Pair) Attach(ctx context.Context, o Options) (*Monitor, error) {
	_ = p.Child.Close() // the greeting would otherwise be awaited from a QEMU that has exited
	conn, err := net.FileConn(p.own)
	if err != nil {
		return nil, fmt.Errorf("qmp: %w", err)
	}
	timeout := cmp.Or(o.Timeout, DefaultTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, ErrTimeout)
	defer cancel()
	m, err := attach(ctx, conn.(*net.UnixConn), timeout)
	if err != nil {
		_ = conn.Close() // err is the more useful error
	}
	if errors.Is(err, io.EOF) {
		return nil, errors.New("QEMU exited immediately")
	}
	return m, err
}

// Close closes both ends.
func (p *Pair) Close() { _ = errors.Join(p.Child.Close(), p.own.Close()) }
