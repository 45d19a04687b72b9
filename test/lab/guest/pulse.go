package guest

import (
	"fmt"
	"net"
	"sync"
	"time"
)

// Pulse reads the serial console of one guest process, and records the host time of the first and last
// output. The guest's own clock cannot be used, because it stops while the guest is paused. With
// Options.Pulse the guest prints every millisecond.
type Pulse struct {
	conn net.Conn
	done chan struct{}

	mu          sync.Mutex
	first, last time.Time
}

// Follow connects to a console's unix socket, which serves one client. Close it.
func Follow(path string) (*Pulse, error) {
	conn, err := net.Dial("unix", path)
	if err != nil {
		return nil, fmt.Errorf("guest: following the console: %w", err)
	}
	p := &Pulse{conn: conn, done: make(chan struct{})}
	go p.read()
	return p, nil
}

func (p *Pulse) read() {
	defer close(p.done)
	for buf := make([]byte, 4096); ; {
		n, err := p.conn.Read(buf)
		now := time.Now()
		if n > 0 {
			p.mu.Lock()
			if p.first.IsZero() {
				p.first = now
			}
			p.last = now
			p.mu.Unlock()
		}
		if err != nil {
			return // the process exited, or Close was called
		}
	}
}

// Seen returns the times of the first and last output, or zero if there was none.
func (p *Pulse) Seen() (first, last time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.first, p.last
}

// Close closes the connection to the console.
func (p *Pulse) Close() {
	_ = p.conn.Close() // the connection was only used for reading
	<-p.done
}
