package stage

import (
	"bytes"
	"io"
	"os"
	"slices"
	"sync"
	"time"
)

// pulseEvery is the poll interval for the consoles. Together with the 20 ms between writes, it limits the
// precision of a measured pause.
const pulseEvery = 5 * time.Millisecond

// Pulse measures, by the host's clock, how long the VM acknowledged no write.
type Pulse struct {
	s *Stage

	mu      sync.Mutex
	last    time.Time
	longest time.Duration
}

// Pulse starts measuring the VM's pauses, until the test ends.
func (s *Stage) Pulse() *Pulse {
	p := &Pulse{s: s, last: time.Now()}
	stop := make(chan struct{})
	s.wg.Go(func() {
		read := map[string]int64{}
		for {
			select {
			case <-stop:
				return
			case <-time.After(pulseEvery):
				p.look(read)
			}
		}
	})
	s.t.Cleanup(func() { close(stop) })
	return p
}

// look reads the new console output.
func (p *Pulse) look(read map[string]int64) {
	p.s.mu.Lock()
	files := slices.Clone(p.s.consoles)
	p.s.mu.Unlock()
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			continue // a booting node has no console log yet
		}
		more, err := io.ReadAll(io.NewSectionReader(f, read[name], 1<<20))
		_ = f.Close()
		if err != nil {
			continue
		}
		read[name] += int64(len(more))
		if bytes.Contains(more, []byte("tick ")) {
			p.beat(time.Now())
		}
	}
}

func (p *Pulse) beat(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.longest = max(p.longest, now.Sub(p.last))
	p.last = now
}

// Longest returns the longest pause since the last call.
func (p *Pulse) Longest() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	d := max(p.longest, time.Since(p.last))
	p.longest = 0
	return d
}
