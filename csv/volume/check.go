package volume

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
)

// Finding is one error that Check found.
type Finding struct {
	// What describes the error for an operator.
	What string
	// Mended reports whether the error was repaired.
	Mended bool
}

// Checked is the outcome of a check.
type Checked struct {
	Files, Directories, Extents uint64
	Findings                    []Finding
}

// maxFindings limits how many errors a check lists.
const maxFindings = 1000

// Check verifies that the volume's metadata is consistent, and that every metadata block on the LUN matches
// its checksum. With repair, it rewrites damaged copies of the label and the roots, and corrects an inode's
// link and block counts. Other errors require a restore from backup. Changes that are not durable yet are
// checked too. The caller must make repairs durable (Sync), and prevent any other use of the volume
// meanwhile.
func (v *Volume) Check(ctx context.Context, repair bool) (Checked, error) {
	c := &checker{
		v: v, repair: repair, inodes: map[uint64]Inode{}, names: map[uint64]uint32{}, blocks: map[uint64]uint64{}, xattrs: map[uint64]bool{},
	}
	c.collect()
	c.compare()
	v.endOp()
	if err := c.checkOnDisk(ctx); err != nil {
		return c.Checked, fmt.Errorf("check volume %q: %w", v.label.Name, err)
	}
	return c.Checked, nil
}

type checker struct {
	Checked
	v      *Volume
	repair bool

	inodes  map[uint64]Inode
	names   map[uint64]uint32 // link counts by inode; for a directory, this includes the ".." of its subdirectories
	blocks  map[uint64]uint64 // allocated, by inode
	orphans map[uint64]bool
	xattrs  map[uint64]bool // inodes with attributes
}

func (c *checker) addFinding(mended bool, format string, a ...any) {
	if len(c.Findings) < maxFindings {
		c.Findings = append(c.Findings, Finding{What: fmt.Sprintf(format, a...), Mended: mended})
	}
}

// dirent is a directory entry as the check reads it.
type dirent struct {
	dir, ino uint64
	name     string
	kind     uint32
}

// collect reads the whole tree once.
func (c *checker) collect() {
	c.orphans = map[uint64]bool{}
	c.names[RootIno] = 1 // no directory entry refers to the root
	var entries []dirent
	used := newSpace(c.v.label)
	last := uint64(0) // the end of the previous extent
	lastIno := uint64(0)
	c.v.tree.ascend("", func(k string, val []byte) bool {
		switch {
		case strings.HasPrefix(k, prefixInode):
			ino, ok := keyNum(k, 0)
			i, err := decodeInode(ino, val)
			if !ok || err != nil {
				c.addFinding(false, "the inode of key %q cannot be read", k)
				break
			}
			c.inodes[ino] = i
		case strings.HasPrefix(k, prefixDirent):
			dir, ok := keyNum(k, 0)
			if !ok || len(val) != 12 {
				c.addFinding(false, "the directory entry of key %q cannot be read", k)
				break
			}
			entries = append(entries, dirent{dir, binary.LittleEndian.Uint64(val), k[9:], binary.LittleEndian.Uint32(val[8:])})
		case strings.HasPrefix(k, prefixOrphan):
			if ino, ok := keyNum(k, 0); ok {
				c.orphans[ino] = true
			}
		case strings.HasPrefix(k, prefixXattr):
			if err := c.xattr(k, val); err != nil {
				c.addFinding(false, "the attribute of key %q: %v", k, err)
			}
		case strings.HasPrefix(k, prefixExtent):
			c.Extents++
			ino, e, err := decodeExtent([]byte(k), val)
			if err == nil {
				err = used.take(run{e.Phys, uint64(e.N)})
			}
			if err != nil {
				c.addFinding(false, "extent at block %d of inode %d: %v", e.File, ino, err)
				break
			}
			if ino == lastIno && e.File < last {
				c.addFinding(false, "extents of inode %d overlap at block %d", ino, e.File)
			}
			lastIno, last = ino, e.end()
			c.blocks[ino] += uint64(e.N)
		}
		return true
	})
	for _, l := range c.v.tree.leaves {
		if l.block != 0 {
			if err := used.take(run{l.block, 1}); err != nil {
				c.addFinding(false, "metadata: %v", err)
			}
		}
	}
	for _, e := range entries {
		c.checkEntry(e)
	}
}

// checkEntry checks a directory entry against its parent and child inodes, and counts the link.
func (c *checker) checkEntry(e dirent) {
	child, ok := c.inodes[e.ino]
	switch parent, is := c.inodes[e.dir]; {
	case !is || !parent.IsDir():
		c.addFinding(false, "%q is an entry of inode %d, which is not a directory", e.name, e.dir)
	case !ok:
		c.addFinding(false, "%q in directory %d refers to inode %d, which does not exist", e.name, e.dir, e.ino)
	case child.Mode&syscall.S_IFMT != e.kind:
		c.addFinding(false, "%q in directory %d has a different type than its inode %d", e.name, e.dir, e.ino)
	case child.IsDir() && child.Parent != e.dir:
		c.addFinding(false, "%q is in directory %d, but its parent is recorded as %d", e.name, e.dir, child.Parent)
	}
	c.names[e.ino]++
	if e.kind == syscall.S_IFDIR {
		c.names[e.dir]++ // the directory's ".." entry
	}
}

// xattr checks an extended attribute.
func (c *checker) xattr(k string, val []byte) error {
	ino, ok := keyNum(k, 0)
	if !ok {
		return errCorrupt
	}
	c.xattrs[ino] = true
	return checkXattr(k[len(key(prefixXattr, ino)):], val, 0)
}

// compare checks each inode against the collected entries, extents and attributes.
func (c *checker) compare() {
	if root, ok := c.inodes[RootIno]; !ok || !root.IsDir() {
		c.addFinding(false, "there is no root directory")
	}
	for _, ino := range slices.Sorted(maps.Keys(c.inodes)) {
		i := c.inodes[ino]
		want := c.names[ino]
		if i.IsDir() {
			c.Directories++
			if want > 0 {
				want++ // the directory's "." entry
			}
		} else {
			c.Files++
		}
		switch {
		case want == 0 && !c.orphans[ino]:
			c.addFinding(false, "inode %d has no links, but is not on the list of inodes to remove", ino)
		case i.Nlink != want:
			c.addFinding(c.repair, "inode %d has %d names, but its counter says %d", ino, want, i.Nlink)
			c.repairInode(ino, func(i *Inode) { i.Nlink = want })
		}
		if have := c.blocks[ino]; i.Blocks != have {
			c.addFinding(c.repair, "inode %d has %d blocks, but its counter says %d", ino, have, i.Blocks)
			c.repairInode(ino, func(i *Inode) { i.Blocks = have })
		}
		delete(c.blocks, ino)
	}
	for _, ino := range slices.Sorted(maps.Keys(c.blocks)) {
		c.addFinding(false, "%d blocks belong to inode %d, which does not exist", c.blocks[ino], ino)
	}
	for _, ino := range slices.Sorted(maps.Keys(c.xattrs)) {
		if _, ok := c.inodes[ino]; !ok { // left by a version without support for extended attributes
			c.addFinding(c.repair, "attributes belong to inode %d, which does not exist", ino)
			if c.repair {
				c.v.dropXattrs(ino)
			}
		}
	}
	for _, ino := range slices.Sorted(maps.Keys(c.orphans)) {
		if _, ok := c.inodes[ino]; !ok {
			c.addFinding(false, "inode %d is on the list of inodes to remove, but does not exist", ino)
		}
	}
}

func (c *checker) repairInode(ino uint64, change func(*Inode)) {
	if i, err := c.v.Stat(ino); err == nil && c.repair {
		change(&i)
		c.v.putInode(i)
	}
}

// checkOnDisk reads and verifies every metadata block on the LUN: all labels, both copies of the last two
// roots, the index and the leaves.
func (c *checker) checkOnDisk(ctx context.Context) error {
	v := c.v
	buf := make([]byte, metaAlign)
	for n, at := range []int64{0, tailOffset(v.label.Size), spareLabel} {
		if err := v.dev.ReadAt(ctx, buf, at); err != nil {
			return err
		}
		if l, err := decodeLabel(buf); err == nil && l == v.label {
			continue
		}
		c.addFinding(c.repair, "copy %d of the label is damaged", n+1)
		if c.repair {
			if err := writeLabels(ctx, v.dev, v.label); err != nil {
				return err
			}
		}
	}
	damaged := false
	for slot := range min(v.gen, 2) { // the first root leaves the other slot empty
		slot = (v.gen - slot) % 2
		for n, at := range v.label.rootOffsets(slot) {
			if err := v.dev.ReadAt(ctx, buf, at); err != nil {
				return err
			}
			if _, err := decodeRoot(buf, v.label); err != nil {
				c.addFinding(c.repair, "copy %d of root slot %d is damaged", n+1, slot)
				damaged = true
			}
		}
	}
	if err := c.checkLeaves(ctx); err != nil || !damaged || !c.repair {
		return err
	}
	for range 2 { // each checkpoint writes both copies of one slot
		if err := v.Checkpoint(ctx); err != nil {
			return err
		}
	}
	return nil
}

// checkLeaves verifies the index and the leaves. The next checkpoint rewrites a damaged block from memory.
func (c *checker) checkLeaves(ctx context.Context) error {
	v := c.v
	buf := make([]byte, BlockSize)
	for n, block := range v.index {
		if h, _, err := v.readBlock(ctx, buf, block); err != nil || h.kind != kindIndex {
			if err != nil && !isCorrupt(err) {
				return err
			}
			c.addFinding(c.repair, "index block %d is damaged", n)
		}
	}
	damaged := make([]bool, len(v.tree.leaves))
	err := v.forLeaves(len(damaged), func(n int, buf []byte) error {
		l := v.tree.leaves[n]
		if l.block == 0 || l.dirty {
			return nil
		}
		h, _, err := v.readBlock(ctx, buf, l.block)
		if err != nil && !isCorrupt(err) {
			return err
		}
		damaged[n] = err != nil || h.kind != kindLeaf || h.a != l.gen
		return nil
	})
	if err != nil {
		return err
	}
	for n, l := range v.tree.leaves {
		if !damaged[n] {
			continue
		}
		c.addFinding(c.repair, "leaf %d of the metadata, in block %d, is damaged", n, l.block)
		l.dirty = l.dirty || c.repair
	}
	if c.repair && len(c.Findings) > 0 {
		return v.Checkpoint(ctx)
	}
	return nil
}
