package qcow2

import (
	"errors"
	"io"
	"slices"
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
			if e.HasData() && lower != nil && lower[i].HasData() {
				replaced += Cluster
			} else if e.HasData() {
				added += Cluster
			}
		}
	}
	return added, replaced, nil
}

// dropCovered marks the clusters of the covered blocks as free, and passes each table without them to changed.
func (c *commit) dropCovered(cover Cover, changed func(n int64, table []Entry) error) error {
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
		before := slices.Clone(table)
		for i, e := range table {
			if e.HasData() && covered[i] {
				c.mark(int64(e)/Cluster, false)
				table[i] = Absent
			}
		}
		if !slices.Equal(before, table) {
			if err := changed(n, table); err != nil {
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
	if err == nil {
		err = c.dropCovered(cover, func(int64, []Entry) error { return nil })
	}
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
	err = c.dropCovered(cover, func(n int64, table []Entry) error { return writeAt(file, encodeTable(table, copied), c.base.l1[n]) })
	if err = errors.Join(err, file.Sync()); err != nil {
		return 0, err
	}
	m := compaction{commit: c, step: step}
	for cluster := range int64(len(c.used)) * 64 {
		if c.inUse(cluster) {
			m.end++
		}
	}
	// Tables of several clusters, which disks of more than 4 TiB have, stay where they are.
	for at, clusters := range map[int64]int64{c.base.l1At: ceil(c.base.Tables(), TableBlocks), c.base.countTableAt: c.base.countTableLength} {
		if clusters > 1 {
			m.end = max(m.end, at/Cluster+clusters)
		}
	}
	for n := range c.base.Tables() {
		if err := m.moveBlocks(n); err != nil {
			return 0, err
		}
	}
	return m.end * Cluster, m.moveTopTables()
}

func writeAt(file io.WriterAt, b []byte, at Entry) error {
	_, err := file.WriteAt(b, int64(at))
	return err
}

// compaction moves all clusters at or after end to free clusters before end. The old clusters stay intact
// until the file is truncated.
type compaction struct {
	*commit
	end  int64 // in clusters
	step func() error
}

// relocate returns where a cluster belongs.
func (m *compaction) relocate(e Entry) Entry {
	if !e.HasData() || int64(e)/Cluster < m.end {
		return e
	}
	for m.inUse(m.firstFree) {
		m.firstFree++
	}
	m.mark(m.firstFree, true)
	return Entry(m.firstFree * Cluster)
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
		if err := errors.Join(m.step(), m.base.Read(m.buffer, e)); err != nil {
			return err
		}
		if err := writeAt(m.file, m.buffer, table[i]); err != nil {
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

// moveTopTables moves the refcount blocks, the refcount table and the L1 table, and then frees all clusters from end on.
func (m *compaction) moveTopTables() error {
	l1At, countTableAt := m.relocate(Entry(m.base.l1At)), m.relocate(Entry(m.base.countTableAt))
	for n, e := range m.countTable {
		if m.countTable[n] = m.relocate(e); e != Absent {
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
	if err := errors.Join(writeAt(m.file, offsets, offsetsAt), m.file.Sync()); err != nil {
		return err
	}
	for cluster := m.end; cluster < int64(len(m.used))*64; cluster++ {
		if m.inUse(cluster) {
			m.mark(cluster, false)
		}
	}
	return m.syncCounts()
}
