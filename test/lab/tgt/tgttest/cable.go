package tgttest

import (
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// Cable is a relay to a portal that can stall all traffic, like a hung switch or controller. Data that an
// initiator has sent reaches the target later, even if the initiator has closed its connection meanwhile.
type Cable struct {
	// Portal is where initiators connect.
	Portal string

	to    string
	group byte
	work  sync.WaitGroup

	mu   sync.Mutex
	cond *sync.Cond
	// All below is guarded by mu.
	held, broken bool
	conns        map[net.Conn]bool
	writes       int // WRITE commands that wait
	passed       int // and that were passed on
}

// NewCable connects to a portal. tgt has only one portal group: with a group other than 0, the
// cable changes the ISID of logins, so that tgt keeps their sessions apart from those of other
// cables, as a target with several groups does.
func NewCable(t testing.TB, portal string, group byte) *Cable {
	t.Helper()
	l, err := net.Listen("tcp", freePortal(t))
	if err != nil {
		t.Fatal(err)
	}
	c := &Cable{Portal: l.Addr().String(), to: portal, group: group, conns: map[net.Conn]bool{}}
	c.cond = sync.NewCond(&c.mu)
	c.work.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			c.work.Go(func() { c.serve(conn) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		c.Break()
		c.work.Wait()
	})
	return c
}

// Hold stalls all traffic until Mend.
func (c *Cable) Hold() { c.set(true, false) }

// Break closes all connections and rejects new ones until Mend, like a restarting storage controller.
func (c *Cable) Break() { c.set(false, true) }

// Cut makes the present connections drop all incoming segments for good, like a cut cable. Unlike after Hold, they
// acknowledge nothing.
func (c *Cable) Cut(t testing.TB) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}} // socket(7), SO_ATTACH_FILTER
	for conn := range c.conns {
		var attachErr error
		raw, err := conn.(*net.TCPConn).SyscallConn()
		if err == nil {
			err = raw.Control(func(fd uintptr) {
				attachErr = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
			})
		}
		if err = errors.Join(err, attachErr); err != nil {
			t.Fatalf("attach a filter that drops all segments: %v", err)
		}
	}
}

// Mend undoes Hold and Break.
func (c *Cable) Mend() { c.set(false, false) }

func (c *Cable) set(held, broken bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held, c.broken = held, broken
	for conn := range c.conns {
		if broken {
			_ = conn.Close()
		}
	}
	c.cond.Broadcast()
}

// Writes returns the number of WRITE commands that are held in the cable, and the number that it has
// forwarded.
func (c *Cable) Writes() (waiting, passed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writes, c.passed
}

func (c *Cable) serve(initiator net.Conn) {
	defer initiator.Close()
	target, err := net.Dial("tcp", c.to)
	if err != nil {
		return
	}
	defer target.Close()
	c.mu.Lock()
	c.conns[initiator], c.conns[target] = true, true
	broken := c.broken
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.conns, initiator)
		delete(c.conns, target)
	}()
	if broken {
		return
	}
	queue := make(chan []byte, 1<<14)
	c.work.Go(func() {
		defer close(queue)
		pass(io.Discard, initiator, func(pdu []byte) []byte { queue <- c.take(pdu); return nil })
	})
	c.work.Go(func() {
		for pdu := range queue {
			c.wait()
			_, _ = target.Write(pdu) // the other direction detects a closed connection
			c.count(pdu, -1, 1)
		}
		c.wait()
		_ = target.(*net.TCPConn).CloseWrite()
	})
	pass(io.Discard, target, func(pdu []byte) []byte {
		c.wait()
		_, _ = initiator.Write(pdu) // the initiator may have disconnected
		return nil
	})
	c.wait()
}

// A login request, the last byte of its ISID (RFC 7143 section 11.12), and WRITE (16) in a command's CDB.
const (
	opLogin, isidEnd = 0x03, 13
	cdbAt, write16   = 32, 0x8a
)

func (c *Cable) take(pdu []byte) []byte {
	if pdu[0]&0x3f == opLogin {
		pdu[isidEnd] ^= c.group
	}
	c.count(pdu, 1, 0)
	return pdu
}

func (c *Cable) count(pdu []byte, waiting, passed int) {
	if pdu[0]&0x3f == opCommand && pdu[cdbAt] == write16 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.writes, c.passed = c.writes+waiting, c.passed+passed
	}
}

func (c *Cable) wait() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.held {
		c.cond.Wait()
	}
}
