package coordinator

import (
	"runtime"

	"go.uber.org/zap"

	"quorate/csv/volume"
)

// noteProvisionalLocked records that a write to the blocks [from, to) of a file was given space.
func (c *Coordinator) noteProvisionalLocked(ino, from, to uint64) {
	from, to = from-min(from, lookAhead), to+lookAhead // Allocate adds less than that on either side
	if p, ok := c.provisional[ino]; ok {
		from, to = min(from, p.From), max(to, p.To)
	}
	c.provisional[ino] = volume.Provisional{From: from, To: to}
}

// freeProvisionalLocked frees unwritten space of one file that nobody has open, and reports whether there
// was such a file. It releases mu for a moment, because a large file takes many steps.
func (c *Coordinator) freeProvisionalLocked() bool {
	if len(c.awaited) > 0 {
		return false
	}
	for ino, p := range c.provisional {
		if len(c.opens[ino]) > 0 {
			continue
		}
		if !c.v.MayHaveProvisional(ino, p) { // its writer keeps the lease
			delete(c.provisional, ino)
			c.cond.Broadcast() // for awaitFreeing
			continue
		}
		ask, ok := c.leases.Exclude(ino)
		c.recall(ask)
		if !ok {
			continue
		}
		rest, err := c.v.FreeProvisional(ino, p)
		if err != nil { // the file was removed, and its space with it
			c.log.Debug("could not free space that was allocated in advance", zap.Uint64("inode", ino), zap.Error(err))
		}
		if c.provisional[ino] = rest; rest.From >= rest.To {
			delete(c.provisional, ino)
		}
		c.changedLocked()
		c.mu.Unlock()
		runtime.Gosched()
		c.mu.Lock()
		return true
	}
	return false
}
