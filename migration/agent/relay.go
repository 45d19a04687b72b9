package agent

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of the relay.
const (
	relayBuffer = 256 << 10 // bytes, in each direction
	// stalled is how long a write of the relay may wait for the other side.
	stalled = 5 * time.Second
)

// relay forwards QEMU's connections. If one of them breaks, it closes all, and QEMU aborts the migration.
type relay struct {
	sent   atomic.Int64 // bytes from the source's QEMU
	broken func(error)  // called once, with the first error
	wg     sync.WaitGroup

	mu struct {
		sync.Mutex
		closed bool
		ends   []io.Closer
	}
}

// own registers a connection that the relay must close. If the relay is already closed, own closes the
// connection and returns false.
func (r *relay) own(c io.Closer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.closed {
		_ = c.Close() // nothing was sent on this connection
		return false
	}
	r.mu.ends = append(r.mu.ends, c)
	return true
}

// close closes all connections without waiting. QEMU's sockets are closed when it returns, and the goroutines
// exit soon after.
func (r *relay) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.closed = true
	for _, c := range r.mu.ends {
		_ = c.Close() // the relay is shutting down, so errors do not matter
	}
	r.mu.ends = nil
}

// fail closes the relay because of err, unless it is already closed.
func (r *relay) fail(err error) {
	r.mu.Lock()
	was := r.mu.closed
	r.mu.closed = true
	r.mu.Unlock()
	r.close()
	if !was && r.broken != nil {
		r.broken(err)
	}
}

// join forwards data between QEMU and the other node until both have finished.
func (r *relay) join(qemu, peer net.Conn) {
	if !r.own(qemu) || !r.own(peer) {
		return
	}
	r.wg.Go(func() { r.pump(peer, qemu, &r.sent, "QEMU to the other node") })
	r.wg.Go(func() { r.pump(qemu, peer, nil, "the other node to QEMU") })
}

// pump forwards one direction, including EOF.
func (r *relay) pump(dst, src net.Conn, count *atomic.Int64, what string) {
	buf := make([]byte, relayBuffer)
	for {
		n, err := src.Read(buf)
		if n > 0 {
			if werr := dst.SetWriteDeadline(time.Now().Add(stalled)); werr != nil {
				err = errors.Join(err, werr)
			} else if _, werr := dst.Write(buf[:n]); werr != nil {
				r.fail(fmt.Errorf("the relay from %s: %w", what, werr))
				return
			}
			if count != nil {
				count.Add(int64(n))
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			if cw, ok := dst.(interface{ CloseWrite() error }); ok {
				_ = cw.CloseWrite() // the other direction reports a broken connection
			}
			return
		case err != nil:
			r.fail(fmt.Errorf("the relay from %s: %w", what, err))
			return
		}
	}
}
