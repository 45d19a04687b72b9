package coordinator

import "quorate/csv"

// graceAnswer is the number that Owing reports for a node that must reconnect after a takeover. No recall has
// this number.
const graceAnswer = 0

// Owing returns the nodes that block requests, or may do so: nodes that the grace period waits for, and nodes
// with an outstanding lease recall. Each node maps to a number that stays the same as long as the node owes
// the same response. ok is false if the coordinator is or was blocked on its LUN since the last call, because
// the recalls may then not even have been sent.
func (c *Coordinator) Owing() (owing map[csv.NodeID]uint64, ok bool) {
	if !c.mu.TryLock() {
		return nil, false // mu is held during an I/O
	}
	defer c.mu.Unlock()
	moved := c.durable != c.durableAtLastPoll || c.durable >= c.seq
	c.durableAtLastPoll = c.durable
	if c.stopping || !moved {
		return nil, false
	}
	owing = c.leases.Owing()
	for n := range c.awaited {
		owing[n] = graceAnswer
	}
	return owing, true
}
