package scsivm

import (
	"errors"
	"io"
	"net"
	"sync"
)

// wire relays connections to a target and can be cut. Data in transit is then held, and delivered when the
// wire is restored, even if the sender has given up.
type wire struct {
	l      net.Listener
	target string

	mu    sync.Mutex
	cond  *sync.Cond
	isCut bool // guarded by mu
}

func newWire(target string) (*wire, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	w := &wire{l: l, target: target}
	w.cond = sync.NewCond(&w.mu)
	go w.serve()
	return w, nil
}

func (w *wire) cut(cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isCut = cut
	w.cond.Broadcast()
}

func (w *wire) close() {
	_ = w.l.Close()
	w.cut(false)
}

func (w *wire) serve() {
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
func (w *wire) pass() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.isCut {
		w.cond.Wait()
	}
}

func (w *wire) carry(to, from net.Conn) {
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
