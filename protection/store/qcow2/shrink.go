package qcow2

import (
	"bytes"
	"errors"
	"io"
)

// Cover reports for each block of a table whether the images above hide it, so that it is never read.
type Cover func(table int64) ([]bool, error)

// Overlap returns how many bytes Commit would add to a backing image, and how many it would overwrite there.
func Overlap(top, base *Image) (added, replaced int64, err error) {
	for n := range top.Tables() {
		upper, err := top.Table(n)
		if err != nil {
			return 0, 0, err
		} else if upper == nil {
			continue
		}
		lower, err := base.Table(n)
		if err != nil {
			return 0, 0, err
		} else if lower == nil {
			added += Cluster
		}
		for i, e := range upper {
			if lower != nil && overwrites(e, lower[i]) {
				replaced += Cluster
			} else {
				added += e.length()
			}
		}
	}
	return added, replaced, nil
}

// dropCovered releases the covered blocks. It passes each table without them to changed, with their entries.
func (c *commit) dropCovered(cover Cover, changed func(n int64, table, dropped []Entry) error) error {
	for n := range c.base.Tables() {
		table, err := c.base.Table(n)
		if err != nil {
			return err
		} else if table == nil {
			continue
		}
		covered, err := cover(n)
		if err != nil {
			return err
		}
		var dropped []Entry
		for i, e := range table {
			if e.HasData() && covered[i] {
				c.release(e)
				table[i], dropped = Absent, append(dropped, e)
			}
		}
		if len(dropped) > 0 {
			if err := changed(n, table, dropped); err != nil {
				return err
			}
		}
	}
	return nil
}

// Punch turns the covered blocks of an image of size bytes into holes, and also the clusters that an interrupted Commit has
// left. It writes nothing, so it works on a full file system and beside readers of the images above.
func Punch(file File, size int64, cover Cover) error {
	c, err := beginCommit(file)
	if err != nil {
		return err
	}
	unused := discarder{file: file}
	err = c.dropCovered(cover, func(_ int64, _, dropped []Entry) error {
		for _, e := range dropped {
			if e.compressed() { // its clusters may stay in use
				unused.add(e)
			}
		}
		return nil
	})
	unused.flush()
	if err != nil {
		return err
	}
	for from, end := int64(0), ceil(size, Cluster); from < end; from++ {
		to := from
		for to < end && !c.inUse(to) {
			to++
		}
		if to > from {
			file.Discard(from*Cluster, (to-from)*Cluster)
		}
		from = to
	}
	return file.Sync()
}

// Compact replaces Punch on file systems without holes. It moves clusters from the end of the file into the
// clusters of covered blocks, and returns the size to which the file can be truncated. The images above read
// the same after any crash, but none may be open meanwhile. step is called for each cluster, and can abort by
// returning an error.
func Compact(file File, cover Cover, step func() error) (size int64, err error) {
	c, err := beginCommit(file)
	if err != nil {
		return 0, err
	}
	err = c.dropCovered(cover, func(n int64, table, _ []Entry) error { return writeAt(file, encodeTable(table, copied), c.base.l1[n]) })
	if err = errors.Join(err, file.Sync()); err != nil {
		return 0, err
	}
	// A pass must reserve more for compressed blocks than they usually take, which leaves free clusters for the next pass.
	for {
		if c, err = beginCommit(file); err != nil {
			return 0, err
		}
		m := compaction{commit: c, step: step}
		if m.end = m.reachableEnd(); m.end == int64(len(c.usage)) {
			return m.end * Cluster, m.syncCounts()
		}
		for n := range c.base.Tables() {
			if err := m.moveBlocks(n); err != nil {
				return 0, err
			}
		}
		if err := m.moveTopTables(); err != nil {
			return 0, err
		}
	}
}

func writeAt(file io.WriterAt, b []byte, at Entry) error {
	_, err := file.WriteAt(b, at.offset())
	return err
}

// compaction moves all data at or after end to free clusters before end. The old clusters stay intact
// until the file is truncated.
type compaction struct {
	*commit
	end  int64 // in clusters
	step func() error
}

// reachableEnd returns the lowest end for which the free clusters before it are certain to suffice. Compressed blocks fill
// any two clusters in a row by more than half, and one of them may begin before end.
func (m *compaction) reachableEnd() int64 {
	// Tables of several clusters, which disks of more than 4 TiB have, stay where they are.
	lowest := int64(1)
	for at, clusters := range map[int64]int64{m.base.l1At: ceil(m.base.Tables(), TableBlocks), m.base.countTableAt: m.base.countTableLength} {
		if clusters > 1 {
			lowest = max(lowest, at/Cluster+clusters)
		}
	}
	end := int64(len(m.usage))
	spare := int64(bytes.Count(m.usage, []byte{0}))
	reserve := int64(0)
	for ; end > lowest; end-- {
		if use := m.usage[end-1]; use != 0 && use != whole {
			spare, reserve = spare-1, 2
		}
		if spare--; spare < reserve {
			break
		}
	}
	return end
}

// relocate returns where the data of an entry belongs.
func (m *compaction) relocate(e Entry) Entry {
	if !e.HasData() || e.offset()+e.length() <= m.end*Cluster {
		return e
	}
	moved, _ := m.allocate(e.length()) // it fails only beyond the end of the file
	return moved
}

// syncCounts makes the refcounts and all earlier writes durable.
func (m *compaction) syncCounts() (err error) {
	m.writeCounts(func(b []byte, at int64) { err = errors.Join(err, writeAt(m.file, b, Entry(at))) })
	return errors.Join(err, m.file.Sync())
}

// moveBlocks moves the data of one table, and the table. A table that has moved is used only after moveTopTables.
func (m *compaction) moveBlocks(n int64) error {
	table, err := m.base.Table(n)
	if table == nil {
		return err
	}
	at := m.relocate(m.base.l1[n])
	changed := at != m.base.l1[n]
	for i, e := range table {
		if table[i] = m.relocate(e); table[i] == e {
			continue
		}
		changed = true
		stored, err := m.base.readStored(m.buffer, e)
		if err := errors.Join(m.step(), err); err != nil {
			return err
		}
		if err := writeAt(m.file, stored, table[i]); err != nil {
			return err
		}
	}
	if !changed {
		return nil
	}
	if err := m.syncCounts(); err != nil {
		return err
	}
	m.base.l1[n] = at
	return writeAt(m.file, encodeTable(table, copied), at)
}

// moveTopTables moves the refcount blocks, the refcount table and the L1 table.
func (m *compaction) moveTopTables() error {
	l1At, countTableAt := m.relocate(Entry(m.base.l1At)), m.relocate(Entry(m.base.countTableAt))
	for n, e := range m.countTable {
		m.countTable[n] = m.relocate(e)
		if e != Absent {
			m.recount[int64(n)] = true
		}
	}
	if err := m.syncCounts(); err != nil {
		return err
	}
	err := errors.Join(writeAt(m.file, encodeTable(m.base.l1, copied), l1At), writeAt(m.file, encodeTable(m.countTable, 0), countTableAt),
		m.file.Sync())
	if err != nil {
		return err
	}
	const offsetsAt = 40 // l1_table_offset and refcount_table_offset ("Header")
	offsets := be.AppendUint64(be.AppendUint64(nil, uint64(l1At)), uint64(countTableAt))
	return errors.Join(writeAt(m.file, offsets, offsetsAt), m.file.Sync())
}
