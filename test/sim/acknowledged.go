package sim

import (
	"slices"
	"time"

	pb "quorate/cluster/clusterpb"
)

// acknowledgedCheck verifies that a leader's database contains every command that was acknowledged before the
// leader makes a decision. logCheck verifies that such commands are never lost.
type acknowledgedCheck struct {
	w    *world
	at   map[[2]uint64]uint64 // by incarnation and the command's id: the index at which it was first applied
	acks map[uint64][]ack     // by incarnation, with rising index
}

// ack records that all entries up to index had been acknowledged to a client at the given time.
type ack struct {
	when  time.Duration
	index uint64
}

// applied is called when the first replica has applied a command.
func (c *acknowledgedCheck) applied(incarnation, index uint64, cmd *pb.Command) {
	if _, again := c.at[[2]uint64{incarnation, cmd.Id}]; !again {
		c.at[[2]uint64{incarnation, cmd.Id}] = index
	}
}

// acknowledged is called when the proposer of a command receives its result.
func (c *acknowledgedCheck) acknowledged(by *clusterd, id uint64) {
	index, ok := c.at[[2]uint64{by.incarnation, id}]
	if !ok {
		c.w.fail("acknowledged", "%s acknowledges a command that no replica has applied", by.n.name)
	}
	acks := c.acks[by.incarnation]
	if n := len(acks); n == 0 || acks[n-1].index < index {
		c.acks[by.incarnation] = append(acks, ack{when: c.w.e.now, index: index})
	}
}

// decides is called when a leader is about to make decisions. Every command that was acknowledged before a
// majority last followed that leader must be in its database.
func (c *acknowledgedCheck) decides(by *clusterd, applied uint64, followed time.Duration) {
	acks := c.acks[by.incarnation]
	for _, ack := range slices.Backward(acks) {
		if ack.when+slack < followed {
			if ack.index > applied {
				c.w.fail("acknowledged", "%s makes decisions with entries applied up to %d, but entry %d was acknowledged at %v",
					by.n.name, applied, ack.index, ack.when)
			}
			return
		}
	}
}
