package coordinator

import (
	"runtime"

	"go.uber.org/zap"

	"quorate/csv/volume"
)

// noteProvisionalLocked records that space was allocated for a write to the blocks [from, to) of a file.
func (c *Coordinator) noteProvisionalLocked(ino, from, to uint64) {
	from, to = from-min(from, lookAhead), to+lookAhead // Allocate adds fewer than lookAhead blocks on either side
	if p, ok := c.provisional[ino]; ok {
		from, to = min(from, p.From), max(to, p.To)
	}
	c.provisional[ino] = volume.Provisional{From: from, To: to}
}

// freeProvisionalLocked frees the unwritten space of one file that no node has open, and reports whether
// there was such a file. It releases mu briefly, because a large file takes many steps.
func (c *Coordinator) freeProvisionalLocked() bool {
	if len(c.awaited) > 0 {
		return false
	}
	for ino, p := range c.provisional {
		if len(c.opens[ino]) > 0 {
			continue
		}
		if !c.v.MayHaveProvisional(ino, p) { // nothing to free, so the writer can keep its lease
			delete(c.provisional, ino)
			c.cond.Broadcast() // wake awaitFreeing
			continue
		}
		ask, ok := c.leases.Exclude(ino)
		c.recall(ask)
		if !ok {
			continue
		}
		rest, err := c.v.FreeProvisional(ino, p)
		if err != nil { // the file was removed, which freed its space
			c.log.Debug("failed to free preallocated space", zap.Uint64("inode", ino), zap.Error(err))
		}
		c.provisional[ino] = rest
		if rest.From >= rest.To {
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
