package agent

import (
	"strings"
	"sync"
)

// Lanes is a set of named locks that prevent two actions of the same kind from running concurrently.
type Lanes struct {
	mu   sync.Mutex
	busy map[string]bool
}

// Begin acquires a lane. It returns false if the lane is busy.
func (l *Lanes) Begin(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy[name] {
		return false
	}
	if l.busy == nil {
		l.busy = map[string]bool{}
	}
	l.busy[name] = true
	return true
}

// Has reports whether a lane is busy.
func (l *Lanes) Has(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.busy[name]
}

// withPrefix returns the names of the busy lanes that start with prefix, with the prefix removed.
func (l *Lanes) withPrefix(prefix string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var out []string
	for name := range l.busy {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			out = append(out, rest)
		}
	}
	return out
}

// End frees a lane.
func (l *Lanes) End(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.busy, name)
}
