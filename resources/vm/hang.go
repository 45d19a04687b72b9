package vm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/resources/vm/process"
)

// starved is the share of time spent waiting for a processor from which a thread counts as starved.
const starved = 0.8

// errEnding means that a machine's process was killed but has not ended, because the kernel waits
// for one of its threads: data that this thread has sent to a disk may still be written.
var errEnding = fmt.Errorf("%w: it was killed, but has not ended yet", ErrBusy)

// Hangs tells whether QEMU answers nothing until ctx ends although nothing blocks it. If one of its
// threads waits for a disk, or hardly gets a processor, QEMU is slow but does not hang.
func (m *Machine) Hangs(ctx context.Context) bool {
	began, before := time.Now(), m.proc.Threads()
	if _, err := m.Status(ctx); err == nil {
		return false
	}
	took := time.Since(began)
	for id, now := range m.proc.Threads() {
		if now.InDisk || float64(now.Queued-before[id].Queued) > starved*float64(took) {
			return false
		}
	}
	return true
}

// Ending tells whether a machine's process on this node was killed and still exists. Until it is
// gone, the machine cannot run anywhere.
func (h *Host) Ending(name string) bool {
	p, err := h.paths(name).find()
	if p == nil {
		return errors.Is(err, errEnding)
	}
	defer func() { _ = p.Close() }()
	s, _ := process.StandingOf(p.PID)
	return s.Killed
}
