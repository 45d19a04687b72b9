package stage

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"

	"quorate/test/lab"
)

// Line connects two labs like the routers of two sites: in each lab, ports on the administrator's workstation
// forward to the nodes of the other.
type Line struct {
	carried atomic.Int64
	wg      sync.WaitGroup

	mu   sync.Mutex
	cut  bool
	open map[net.Conn]bool
}

// firstLinePort leads to the other lab's first node, and the next ports to its others.
const firstLinePort = 17401

// Beside starts another lab with the same programs as this one began with, and connects the two.
func (s *Stage) Beside(nodes int) (*Stage, *Line) {
	s.t.Helper()
	other, line := RaiseWith(s.t, nodes, s.programs), &Line{open: map[net.Conn]bool{}}
	other.began = s.began
	s.t.Cleanup(func() { line.Cut(); line.wg.Wait() })
	for from, to := range map[*Stage]*Stage{s: other, other: s} {
		for i := range to.Lab.Nodes() {
			l, err := from.Lab.Listen(fmt.Sprintf("%s:%d", lab.AdminAddress, firstLinePort+i))
			s.Check(err)
			s.t.Cleanup(func() { _ = l.Close() })
			line.wg.Go(func() { line.forward(l, to.Lab, fmt.Sprintf("192.168.100.%d:7400", 11+i)) })
		}
	}
	return other, line
}

// AddressesAcross returns the comma-separated addresses at which the other lab reaches this lab's nodes.
func (s *Stage) AddressesAcross() string {
	var all []string
	for i := range s.Lab.Nodes() {
		all = append(all, fmt.Sprintf("%s:%d", lab.AdminAddress, firstLinePort+i))
	}
	return strings.Join(all, ",")
}

func (l *Line) forward(from net.Listener, to *lab.Lab, address string) {
	for {
		near, err := from.Accept()
		if err != nil {
			return
		}
		l.wg.Go(func() {
			defer near.Close()
			ctx, cancel := context.WithTimeout(context.Background(), Settle/20)
			defer cancel()
			far, err := to.Dial(ctx, "tcp", address)
			if err != nil {
				return
			}
			defer far.Close()
			if !l.add(near) {
				return
			}
			l.wg.Go(func() { l.copy(near, far) })
			l.copy(far, near)
			l.mu.Lock()
			defer l.mu.Unlock()
			delete(l.open, near)
		})
	}
}

func (l *Line) add(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.cut {
		l.open[c] = true
	}
	return !l.cut
}

func (l *Line) copy(to, from net.Conn) {
	n, _ := io.Copy(to, from)
	l.carried.Add(n)
	_ = to.Close()
}

// Cut closes all connections, and refuses new ones until Mend.
func (l *Line) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = true
	for c := range l.open {
		_ = c.Close()
	}
}

// Mend undoes Cut.
func (l *Line) Mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = false
}

// Carried returns the bytes that closed connections have transferred, in both directions.
func (l *Line) Carried() int64 { return l.carried.Load() }
