package agent

import (
	"bytes"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// hasty returns a connection with a TCP user timeout of 200 ms, and its peer.
func hasty(t *testing.T) (conn, end net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error {
		return withSocket(raw, func(fd int) error { return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 200) })
	}}
	if conn, err = d.DialContext(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if end, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(), end.Close() })
	return conn, end
}

// TestTargetThatReadsNothingForAMomentIsNotLost makes two targets stop reading for longer than the kernel's
// timeout on one of the connections.
func TestTargetThatReadsNothingForAMomentIsNotLost(t *testing.T) {
	lost, _ := hasty(t)
	kept, keptEnd := hasty(t)
	if err := allowStalls(kept); err != nil {
		t.Fatal(err)
	}
	memory := make([]byte, 32<<20) // more than the socket buffers of both ends hold
	done := make(chan error, 1)
	go func() {
		_, err := kept.Write(memory)
		done <- err
	}()
	if _, err := lost.Write(memory); !errors.Is(err, syscall.ETIMEDOUT) {
		t.Fatalf("Write to a stalled peer without allowStalls = %v, want ETIMEDOUT", err)
	}
	got := bytes.NewBuffer(make([]byte, 0, len(memory)))
	if _, err := io.CopyN(got, keptEnd, int64(len(memory))); err != nil {
		t.Errorf("of %d bytes %d came: %v", len(memory), got.Len(), err)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// TestKernelBuffersLittleUnsentData checks that little data is buffered in the kernel, because it would lengthen the
// VM's pause.
func TestKernelBuffersLittleUnsentData(t *testing.T) {
	waits := func(c net.Conn) int {
		if err := c.SetWriteDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		memory := make([]byte, relayBuffer)
		for { // until the socket buffer is full, because nothing reads it
			if _, err := c.Write(memory); err != nil {
				break
			}
		}
		raw, err := c.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		var n int
		if err := withSocket(raw, func(fd int) (err error) { n, err = unix.IoctlGetInt(fd, unix.SIOCOUTQNSD); return err }); err != nil {
			t.Fatal(err)
		}
		return n
	}
	usual, _ := hasty(t)
	bounded, _ := hasty(t)
	if err := allowStalls(bounded); err != nil {
		t.Fatal(err)
	}
	if n, more := waits(bounded), waits(usual); n > unsent+relayBuffer || n >= more {
		t.Errorf("the kernel buffers %d bytes, want fewer than the %d without a bound, and at most %d", n, more, unsent+relayBuffer)
	}
}
