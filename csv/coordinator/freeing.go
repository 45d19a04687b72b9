package coordinator

import (
	"time"

	"quorate/csv/csvpb"
)

// The space of a removed file, and what a closed file has not written, is freed in the background, and can be used
// when that is in the journal. A program that deletes a file expects its space at once, so requests wait for it.
// The wait is limited, because a node that hangs may hold a lease on such a file.
const (
	freeingWaitForSpace  = 5 * time.Second
	freeingWaitForStatFS = time.Second
)

// needsSpace reports whether a request takes space on the volume, and can be repeated after ENOSPC.
func needsSpace(m *csvpb.Request) bool {
	switch m.Op.(type) {
	case *csvpb.Request_Map, *csvpb.Request_Allocate, *csvpb.Request_Create:
		return true
	}
	return false
}

// freeingLocked reports whether reap has work.
func (c *Coordinator) freeingLocked() bool {
	for ino := range c.orphans {
		if len(c.opens[ino]) == 0 {
			return true
		}
	}
	for ino := range c.provisional {
		if len(c.opens[ino]) == 0 {
			return true
		}
	}
	return false
}

// awaitFreeing waits for the grace period, and for at most limit until the space that is being freed can be used.
func (r *request) awaitFreeing(limit time.Duration) error {
	expired := false // guarded by mu
	timer := time.AfterFunc(limit, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		expired = true
		r.cond.Broadcast()
	})
	defer timer.Stop()
	if err := r.wait(func() bool { return expired || !r.freeingLocked() }); err != nil {
		return err
	}
	freed := r.seq
	return r.wait(func() bool { return expired || r.durable >= freed })
}
