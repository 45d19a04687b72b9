package vm

import (
	"context"
	"errors"
	"fmt"
	"time"

	"quorate/resources/vm/process"
)

// starved is the fraction of time spent waiting for a CPU above which a thread is considered starved.
const starved = 0.8

// errEnding means that a VM's process was killed but has not exited, because one of its threads is blocked in
// the kernel. Data that this thread has sent to a disk may still be written.
var errEnding = fmt.Errorf("%w: it was killed, but has not exited yet", ErrBusy)

// Hangs reports whether QEMU fails to respond before ctx is done although nothing blocks it. If one of its
// threads is waiting for a disk or starved of CPU, QEMU is considered slow, not hung.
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

// Ending reports whether a VM's process on this node was killed and still exists. Until the process is gone,
// the VM cannot run anywhere.
func (h *Host) Ending(name string) bool {
	p, err := h.paths(name).find()
	if p == nil {
		return errors.Is(err, errEnding)
	}
	defer func() { _ = p.Close() }()
	s, _ := process.StandingOf(p.PID)
	return s.Killed
}
