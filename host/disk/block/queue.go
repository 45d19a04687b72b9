package block

import (
	"sync"

	"quorate/host/disk/scsi"
)

// kind is a class of commands that must not be in the kernel together with another one.
type kind int

const (
	other kind = iota
	write
	registration // of a key
	reset        // of the unit
)

// kindOf returns the kind by the operation code: WRITE (16) and UNMAP, and PERSISTENT RESERVE OUT with
// REGISTER or REGISTER AND IGNORE EXISTING KEY.
func kindOf(cdb []byte) kind {
	switch {
	case cdb[0] == 0x8a || cdb[0] == 0x42:
		return write
	case cdb[0] == 0x5f && (cdb[1] == 0x00 || cdb[1] == 0x06):
		return registration
	}
	return other
}

// queue tracks this process's commands that are in the kernel for one device, including abandoned ones. When
// the kernel loses a path, it holds commands back and sends them when the path returns, long after their
// callers have abandoned them.
//
// So a key is registered only when no write is in the kernel, and no write starts until the registration has
// finished. Otherwise a write that was abandoned when the key was removed could succeed. Likewise the unit is
// reset only when no abandoned write is in the kernel: a reset aborts the commands that the target has
// received, not those that arrive later.
type queue struct {
	mu   sync.Mutex
	cond *sync.Cond // signalled whenever something below changed
	// The fields below are guarded by mu.
	inside    [reset + 1]int // of each kind
	abandoned [reset + 1]int // commands in the kernel that their callers have abandoned, by kind
}

// ticket is one command in the queue.
type ticket struct {
	kind         kind
	inside, left bool // guarded by the queue's mu
}

func newQueue() *queue {
	q := &queue{}
	q.cond = sync.NewCond(&q.mu)
	return q
}

// begin waits until the command may enter the kernel. It returns false if the caller has abandoned the
// command, which must then not be sent.
func (q *queue) begin(t *ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for !t.left && !q.free(t.kind) {
		q.cond.Wait()
	}
	if t.left {
		return false
	}
	t.inside = true
	q.inside[t.kind]++
	return true
}

func (q *queue) free(k kind) bool {
	switch k {
	case write:
		return q.inside[registration] == 0
	case registration:
		return q.inside[write] == 0
	case reset:
		return q.abandoned[write] == 0
	}
	return true
}

// end is called when the kernel has finished the command.
func (q *queue) end(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.inside = false
	q.inside[t.kind]--
	if t.left {
		q.abandoned[t.kind]--
	}
	q.cond.Broadcast()
}

// has reports whether the command is in the kernel.
func (q *queue) has(t *ticket) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return t.inside
}

// giveUp is called when the caller abandons the command.
func (q *queue) giveUp(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.left = true
	if t.inside {
		q.abandoned[t.kind]++
	}
	q.cond.Broadcast()
}

// lingers reports whether an abandoned command may still change the unit.
func (q *queue) lingers() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.abandoned[write]+q.abandoned[registration] > 0
}

// queues has the queue of each device, by path, for the whole process: if a device is opened again,
// earlier commands are still in the same kernel.
var queues = struct {
	sync.Mutex
	of map[string]*queue
}{of: map[string]*queue{}}

func queueOf(path string) *queue {
	queues.Lock()
	defer queues.Unlock()
	q := queues.of[path]
	if q == nil {
		q = newQueue()
		queues.of[path] = q
	}
	return q
}

// unreachable reports whether a path responds but does not lead to the unit: its port is in standby or
// unavailable (SPC-4 5.15.2), or has no such unit for this initiator (LOGICAL UNIT NOT SUPPORTED; SAM-5,
// "Incorrect logical unit selection").
func unreachable(r scsi.Result) bool {
	standby := r.Key == 2 && r.ASC == 0x04 && r.ASCQ >= 0x0b && r.ASCQ <= 0x0c
	return r.Status == statusCheck && (standby || r.Key == 5 && r.ASC == 0x25)
}

// allowsSwitch reports whether a planned change of the path would go smoothly: the key can be registered on the
// new path at once, and no fence would have to be repeated.
func (q *queue) allowsSwitch() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.abandoned[write]+q.inside[registration]+q.inside[reset] == 0
}
