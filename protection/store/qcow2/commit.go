package qcow2

import (
	"errors"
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
	// Discard frees the space of a range, if the file system supports that.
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
	if top.Compressed && !c.base.Compressed {
		if err := c.allowCompression(); err != nil {
			return err
		}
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
	usage      usage
	tail       int64          // where the last compressed block of this commit ends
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
	c.usage.add(0, false)
	err = c.claim(fixed)
	for n := int64(0); err == nil && n < base.Tables(); n++ {
		var table []Entry
		if table, err = base.Table(n); err == nil {
			err = c.claim(table)
		}
	}
	return c, err
}

// allowCompression changes only the first sector, which a crash cannot tear.
func (c *commit) allowCompression() error {
	c.base.Compressed = true
	if _, err := c.file.WriteAt(c.base.encode(c.base.l1At, c.base.countTableAt)[:sector], 0); err != nil {
		return err
	}
	return c.file.Sync()
}

// claim refuses a cluster that is used twice, because a write to it would spread the damage.
func (c *commit) claim(entries []Entry) error {
	for _, e := range entries {
		if !e.HasData() {
			continue
		}
		first, last := e.clusters()
		others := max(c.usage.of(first), c.usage.of(last))
		if others >= Cluster/sector || others > 0 && !e.compressed() || last/counted >= int64(len(c.countTable)) {
			return fmt.Errorf("%w: the cluster at byte %d is used twice, or is beyond the end", ErrFormat, e.offset())
		}
		c.retain(e)
	}
	return nil
}

func (c *commit) inUse(cluster int64) bool { return c.usage.of(cluster) != 0 }

func (c *commit) retain(e Entry) {
	for cluster, last := e.clusters(); cluster <= last; cluster++ {
		c.usage.add(cluster, e.compressed())
		c.recount[cluster/counted] = true
	}
}

func (c *commit) release(e Entry) {
	for cluster, last := e.clusters(); cluster <= last; cluster++ {
		c.usage.remove(cluster)
		c.recount[cluster/counted], c.firstFree = true, min(c.firstFree, cluster)
	}
}

// freeCluster returns the offset of the first free cluster, for which there is a refcount block.
func (c *commit) freeCluster() (int64, error) {
	for {
		for c.inUse(c.firstFree) {
			c.firstFree++
		}
		at, n := c.firstFree*Cluster, c.firstFree/counted
		switch {
		case n >= int64(len(c.countTable)):
			return 0, errors.New("qcow2: the image has reached the largest size that its refcount table allows")
		case c.countTable[n] != Absent:
			return at, nil
		}
		c.countTable[n] = Entry(at)
		c.retain(c.countTable[n])
	}
}

// allocate returns a place for a cluster, or for a compressed block of fewer bytes. Compressed blocks follow each other
// where the clusters are adjacent.
func (c *commit) allocate(length int64) (e Entry, err error) {
	at, room := c.tail, -c.tail&(Cluster-1)
	if length > room {
		if at, err = c.freeCluster(); err != nil {
			return 0, err
		}
	}
	e = Entry(at)
	if length < Cluster {
		if at == c.tail+room {
			at = c.tail
		}
		e, c.tail = compressedAt(at, length), at+length
	}
	c.retain(e)
	return e, nil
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
	stored, err := top.readStored(c.buffer, e)
	if err != nil {
		return err
	}
	if old := table[i]; !overwrites(e, old) {
		if old.HasData() {
			c.freed = append(c.freed, old)
		}
		if table[i], err = c.allocate(e.length()); err != nil {
			return err
		}
	}
	c.written++
	return writeAt(c.file, stored, table[i])
}

// overwrites reports whether a block takes the place of the one that it replaces.
func overwrites(block, replaced Entry) bool {
	return block.length() == Cluster && replaced.length() == Cluster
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
		if err == nil {
			c.base.l1[n], err = c.allocate(Cluster)
		}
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
	sync()
	if err != nil {
		return err
	}
	unused := discarder{file: c.file}
	for _, e := range c.freed {
		c.release(e)
		unused.add(e)
	}
	unused.flush()
	c.writeCounts(write)
	sync()
	clear(c.tables)
	c.freed, c.written = nil, 0
	return err
}

func (c *commit) writeCounts(write func([]byte, int64)) {
	for _, n := range slices.Sorted(maps.Keys(c.recount)) {
		if c.countTable[n] != Absent { // it is absent only in a damaged image; reading needs no refcounts
			write(c.usage.refcountBlock(n*counted), int64(c.countTable[n]))
		}
	}
	clear(c.recount)
}
