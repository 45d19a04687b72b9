package vm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"quorate/resources/vm/process"
)

// starved is the fraction of time spent waiting for a CPU above which a thread is considered starved.
const starved = 0.8

// errEnding means that a VM's process was killed but has not exited, because one of its threads is blocked in
// the kernel. Data that this thread has sent to a disk may still be written.
var errEnding = fmt.Errorf("%w: it was killed, but has not exited yet", ErrBusy)

// Hangs reports whether QEMU fails to respond before ctx is done although nothing blocks it. If one of its
// threads is waiting for a disk or starved of CPU, or if a disk does not respond, QEMU is considered slow, not hung.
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
	return m.disksRespond()
}

// diskProbeTimeout is how long a read from each of a VM's disks may take altogether.
const diskProbeTimeout = 2 * time.Second

// disksRespond reads the first block of each disk. No thread of QEMU shows that it waits for an asynchronous request, so
// the disks are asked instead. An error is a response too.
func (m *Machine) disksRespond() bool {
	if !m.probing.CompareAndSwap(false, true) {
		return false // an earlier read still waits
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer m.probing.Store(false)
		for _, d := range m.Settings().Disks {
			m.readFirstBlock(d)
		}
	}()
	select {
	case <-done:
		return true
	case <-time.After(diskProbeTimeout):
		return false
	}
}

func (m *Machine) readFirstBlock(d Disk) {
	f, err := m.host.openDisk(m.Folder(), d, unix.O_RDONLY|unix.O_DIRECT)
	if err != nil {
		return
	}
	defer f.Close()
	// Direct I/O needs aligned memory (open(2)).
	block, err := unix.Mmap(-1, 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return
	}
	_, _ = unix.Pread(int(f.Fd()), block, 0)
	_ = unix.Munmap(block)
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
