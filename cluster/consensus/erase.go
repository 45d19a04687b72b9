package consensus

import "context"

// A log that was unencrypted at first leaves its old records in both areas of the journal. They are overwritten one piece per
// tick, so that the voter keeps responding: first the idle area, and after a compaction into that area, the other one. The
// number of areas left is stored with each snapshot, so the work continues after a restart, or on the next host of a witness.

// journalAreas is the number of areas of a journal.
const journalAreas = 2

// eraseStep overwrites the next piece of the idle area, if that may have unencrypted records. It reports whether the area is
// now empty, so that a compaction is due.
func (l *Log) eraseStep(ctx context.Context) (areaEmpty bool, err error) {
	if l.seal == nil || l.seal.unerased == 0 {
		return false, nil
	}
	return l.j.EraseIdle(ctx)
}

// unerasedAfterCompaction returns how many areas may have unencrypted records after the next compaction.
func (l *Log) unerasedAfterCompaction() uint32 {
	switch {
	case l.seal == nil && !l.hasState, l.seal != nil && l.seal.unerased == 0:
		return 0
	case l.seal != nil && l.j.IdleErased():
		return l.seal.unerased - 1
	}
	return journalAreas
}

// maintainLog keeps the log encrypted for the current nodes, and erases what was written before it was encrypted.
func (c *Core) maintainLog(ctx context.Context) error {
	if !c.maintenanceDue {
		return nil
	}
	c.maintenanceDue = false
	areaEmpty, err := c.cfg.Log.eraseStep(ctx)
	if err != nil {
		return err
	}
	if areaEmpty || c.cfg.Log.needsNewSeal() {
		return c.compact(ctx, nil)
	}
	return nil
}
