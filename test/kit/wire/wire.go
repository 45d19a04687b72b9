// Package wire relays TCP connections over a link that a test can cut.
package wire

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"
)

// Wire relays connections to a server. While it is cut, data in transit is held. It is delivered when the wire is restored, even if the
// sender has given up.
type Wire struct {
	l      net.Listener
	target string

	mu    sync.Mutex
	cond  *sync.Cond
	isCut bool // guarded by mu
}

// To lays a wire from a free port of the loopback address to target, until the test ends.
func To(t testing.TB, target string) *Wire {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &Wire{l: l, target: target}
	w.cond = sync.NewCond(&w.mu)
	t.Cleanup(func() {
		_ = l.Close()
		w.Cut(false)
	})
	go w.serve()
	return w
}

// Addr returns the address that clients connect to.
func (w *Wire) Addr() *net.TCPAddr { return w.l.Addr().(*net.TCPAddr) }

// Cut cuts or restores the wire.
func (w *Wire) Cut(cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isCut = cut
	w.cond.Broadcast()
}

func (w *Wire) serve() {
	for {
		near, err := w.l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		go func() {
			w.pass()
			far, err := net.Dial("tcp", w.target)
			if err != nil {
				_ = near.Close()
				return
			}
			go w.carry(near, far)
			w.carry(far, near)
		}()
	}
}

// pass blocks while the wire is cut.
func (w *Wire) pass() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.isCut {
		w.cond.Wait()
	}
}

func (w *Wire) carry(to, from net.Conn) {
	defer func() { _ = to.Close() }()
	b := make([]byte, 64<<10)
	for {
		n, err := from.Read(b)
		w.pass()
		if n > 0 {
			if _, err := to.Write(b[:n]); err != nil {
				_, _ = io.Copy(io.Discard, from)
				return
			}
		}
		if err != nil {
			return
		}
	}
}
