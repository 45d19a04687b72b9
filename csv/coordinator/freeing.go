package coordinator

import (
	"time"

	"quorate/csv/csvpb"
)

// The space of a removed file and the unwritten space of a closed file are freed in the background, and
// become usable once the change is in the journal. A program that deletes a file expects the space
// immediately, so requests wait for it. The wait has a timeout, because a hung node may hold a lease on such
// a file.
const (
	freeingWaitForSpace  = 5 * time.Second
	freeingWaitForStatFS = time.Second
)

// needsSpace reports whether a request allocates space on the volume and can be retried after ENOSPC.
func needsSpace(m *csvpb.Request) bool {
	switch m.Op.(type) {
	case *csvpb.Request_Map, *csvpb.Request_Allocate, *csvpb.Request_Create:
		return true
	}
	return false
}

// freeingLocked reports whether the reaper has space to free.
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

// awaitFreeing waits for the grace period to end, and then for at most limit until the space that is being
// freed is usable.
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
