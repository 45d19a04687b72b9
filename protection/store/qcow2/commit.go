package qcow2

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// File is an image that is changed in place.
type File interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
	// Discard frees the space of a cluster, if the file system supports that.
	Discard(offset, length int64)
}

// Limits on the work that Commit does between two syncs.
const (
	batchBlocks = 512 // 32 MiB of data
	batchTables = 256 // 16 MiB of memory
)

// Commit writes the blocks of an image into its backing image, which has the same size. It changes only
// blocks that top hides, and moves no table. So top reads the same at any moment and after any crash, and
// Commit can be repeated. step is called for each block, and can abort by returning an error.
func Commit(file File, top *Image, step func() error) error {
	c, err := beginCommit(file)
	if err != nil {
		return err
	}
	if c.base.Size != top.Size {
		return fmt.Errorf("qcow2: a disk of %d bytes cannot be committed to one of %d", top.Size, c.base.Size)
	}
	for n := range top.Tables() {
		upper, err := top.Table(n)
		if err != nil {
			return err
		}
		for i, e := range upper {
			if e == Absent {
				continue
			}
			if err = step(); err == nil {
				err = c.put(n, i, top, e)
			}
			if err == nil && (c.written >= batchBlocks || len(c.tables) >= batchTables) {
				err = c.flush()
			}
			if err != nil {
				return err
			}
		}
	}
	return c.flush()
}

// commit is a backing image that is being changed.
type commit struct {
	file       File
	base       *Image
	countTable []Entry
	used       []uint64       // one bit for each cluster of the file
	firstFree  int64          // no cluster before this one is free
	recount    map[int64]bool // the refcount blocks that must be written
	tables     map[int64][]Entry
	freed      []Entry // still in use until the tables are durable
	written    int
	buffer     []byte
}

// beginCommit finds the clusters in use from the tables, because an earlier crash may have left
// refcounts that are too high.
func beginCommit(file File) (*commit, error) {
	base, err := Open(file)
	if err != nil {
		return nil, err
	}
	c := &commit{file: file, base: base, recount: map[int64]bool{}, tables: map[int64][]Entry{}, buffer: make([]byte, Cluster)}
	if c.countTable, err = base.offsets(base.countTableAt, base.countTableLength*TableBlocks); err != nil {
		return nil, err
	}
	fixed := slices.Concat(c.countTable, base.l1)
	for i := range base.countTableLength {
		fixed = append(fixed, Entry(base.countTableAt+i*Cluster))
	}
	for i := range ceil(base.Tables(), TableBlocks) {
		fixed = append(fixed, Entry(base.l1At+i*Cluster))
	}
	c.mark(0, true)
	err = c.claim(fixed)
	for n := int64(0); err == nil && n < base.Tables(); n++ {
		var table []Entry
		if table, err = base.Table(n); err == nil {
			err = c.claim(table)
		}
	}
	return c, err
}

// claim refuses a cluster that is used twice, because a write to it would spread the damage.
func (c *commit) claim(entries []Entry) error {
	for _, e := range entries {
		if !e.HasData() {
			continue
		}
		cluster := int64(e) / Cluster
		if c.inUse(cluster) || cluster/counted >= int64(len(c.countTable)) {
			return fmt.Errorf("%w: the cluster at byte %d is used twice, or is beyond the end", ErrFormat, e)
		}
		c.mark(cluster, true)
	}
	return nil
}

func (c *commit) inUse(cluster int64) bool {
	return cluster/64 < int64(len(c.used)) && c.used[cluster/64]&(1<<(cluster%64)) != 0
}

func (c *commit) mark(cluster int64, used bool) {
	for cluster/64 >= int64(len(c.used)) {
		c.used = append(c.used, 0)
	}
	c.recount[cluster/counted] = true
	if used {
		c.used[cluster/64] |= 1 << (cluster % 64)
	} else {
		c.used[cluster/64] &^= 1 << (cluster % 64)
		c.firstFree = min(c.firstFree, cluster)
	}
}

// allocate returns a free cluster, for which there is a refcount block.
func (c *commit) allocate() Entry {
	for {
		for c.inUse(c.firstFree) {
			c.firstFree++
		}
		c.mark(c.firstFree, true)
		at := Entry(c.firstFree * Cluster)
		if c.countTable[c.firstFree/counted] != Absent {
			return at
		}
		c.countTable[c.firstFree/counted] = at
	}
}

// put copies block i of table n.
func (c *commit) put(n int64, i int, top *Image, e Entry) (err error) {
	table := c.tables[n]
	if table == nil {
		if table, err = c.base.Table(n); err != nil {
			return err
		}
		if table == nil {
			table = make([]Entry, TableBlocks)
		}
		c.tables[n] = table
	}
	if e == Zero {
		if table[i].HasData() {
			c.freed = append(c.freed, table[i])
		}
		table[i] = Zero
		return nil
	}
	if err := top.Read(c.buffer, e); err != nil {
		return err
	}
	if !table[i].HasData() {
		table[i] = c.allocate()
	}
	c.written++
	_, err = c.file.WriteAt(c.buffer, int64(table[i]))
	return err
}

// flush makes a batch durable. No table points to a cluster until its content and its refcount are durable.
func (c *commit) flush() error {
	var err error
	write := func(b []byte, at int64) {
		if err == nil {
			_, err = c.file.WriteAt(b, at)
		}
	}
	sync := func() {
		if err == nil {
			err = c.file.Sync()
		}
	}
	var old []int64
	for _, n := range slices.Sorted(maps.Keys(c.tables)) {
		if c.base.l1[n] != Absent {
			old = append(old, n)
			continue
		}
		c.base.l1[n] = c.allocate()
		write(encodeTable(c.tables[n], copied), int64(c.base.l1[n]))
	}
	c.writeCounts(write)
	sync()
	write(encodeTable(c.countTable, 0), c.base.countTableAt)
	sync()
	for _, n := range old {
		write(encodeTable(c.tables[n], copied), int64(c.base.l1[n]))
	}
	write(encodeTable(c.base.l1, copied), c.base.l1At)
	if sync(); err != nil {
		return err
	}
	for _, e := range c.freed {
		c.mark(int64(e)/Cluster, false)
		c.file.Discard(int64(e), Cluster)
	}
	c.writeCounts(write)
	sync()
	clear(c.tables)
	c.freed, c.written = nil, 0
	return err
}

func (c *commit) writeCounts(write func([]byte, int64)) {
	for _, n := range slices.Sorted(maps.Keys(c.recount)) {
		if c.countTable[n] == Absent { // only in a damaged image; reading needs no refcounts
			continue
		}
		b := make([]byte, Cluster)
		for i := range int64(counted) {
			if c.inUse(n*counted + i) {
				be.PutUint16(b[2*i:], 1)
			}
		}
		write(b, int64(c.countTable[n]))
	}
	clear(c.recount)
}
