package store

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"

	"quorate/protection"
	"quorate/protection/store/qcow2"

	"golang.org/x/sys/unix"
)

// trim frees the blocks of a hidden restore point that no later one reads. It frees as much as a merge would,
// except for some tables, and needs no free space. Encrypted images cannot be changed.
func (d dir) trim(j *job, all []entry, p entry, noHoles bool) error {
	if p.damage != nil || p.Key != "" || slices.ContainsFunc(all, func(e entry) bool { return e.damage != nil && e.needs(p.ID) }) {
		return nil
	}
	if f, err := d.OpenFile(path.Join(p.ID, smallFiles), os.O_WRONLY|os.O_TRUNC, 0); err == nil {
		_ = f.Close()
	}
	for _, disk := range p.Disks {
		err := d.trimDisk(j, all, link{p.Point, disk}, noHoles)
		// The image is missing if it was already merged. In the other cases a later removal retries.
		if err != nil && !slices.ContainsFunc([]error{fs.ErrNotExist, fs.ErrPermission, ErrInUse, ErrDamaged},
			func(is error) bool { return errors.Is(err, is) }) {
			return err
		}
	}
	return nil
}

func (d dir) trimDisk(j *job, all []entry, l link, noHoles bool) error {
	f, err := d.lock(l.name(imageSuffix), 0)
	if err != nil {
		return err
	}
	defer release(f)
	info, err := f.Stat()
	if err != nil {
		return err
	}
	c := chains{job: j, dir: d}
	defer c.Close()
	above, err := c.coverOf(all, l.point.ID, l.disk, 0)
	if err != nil {
		return err
	}
	image := layer{name: l.name(imageSuffix)}
	// NFS supports holes only since version 4.2. A hole beyond the end of the file changes nothing.
	if !noHoles && unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, info.Size(), qcow2.Cluster) == nil {
		return image.explain(qcow2.Punch(inPlace{f, j}, info.Size(), above.blocks))
	}
	for _, id := range descendants(all, l.point.ID) { // their readers have cached the block locations
		if err := c.excludeReaders(id); err != nil {
			return err
		}
	}
	size, err := qcow2.Compact(inPlace{f, j}, above.blocks, j.step)
	if err != nil {
		return image.explain(err)
	}
	return errors.Join(f.Truncate(size), f.Sync())
}

// cover is the tree of the images that are based on a hidden restore point's image, up to the first visible
// restore point of each branch.
type cover []branch

type branch struct {
	// image is nil for a hidden restore point whose blocks a merge has already moved to its child.
	image  *qcow2.Image
	hidden bool
	above  cover
}

func (c *chains) coverOf(all []entry, id string, disk protection.PointDisk, depth int) (out cover, err error) {
	if depth > maxChain {
		return nil, damaged(id, errLongChain)
	}
	for _, e := range all {
		if e.damage != nil && e.needs(id) {
			return nil, e.damage
		}
		if own, has := e.Disk(disk.Name); !has || own.Parent != id {
			continue
		}
		l, err := c.image(e.ID, disk.File)
		if err != nil && (!e.removed || !errors.Is(err, fs.ErrNotExist)) {
			return nil, err
		}
		b := branch{image: l.Image, hidden: e.removed}
		if b.hidden {
			if b.above, err = c.coverOf(all, e.ID, disk, depth+1); err != nil {
				return nil, err
			}
		}
		out = append(out, b)
	}
	return out, nil
}

// blocks implements qcow2.Cover: a block is covered if every branch has its own version of it.
func (c cover) blocks(table int64) ([]bool, error) {
	covered := slices.Repeat([]bool{true}, qcow2.TableBlocks)
	for _, b := range c {
		var own []qcow2.Entry
		var later []bool
		var errOwn, errLater error
		if b.image != nil {
			own, errOwn = b.image.Table(table)
		}
		if b.hidden {
			later, errLater = b.above.blocks(table)
		}
		if err := errors.Join(errOwn, errLater); err != nil {
			return nil, err
		}
		for i := range covered {
			covered[i] = covered[i] && (own != nil && own[i] != qcow2.Absent || later != nil && later[i])
		}
	}
	return covered, nil
}

// descendants returns the IDs of all points that need a point, directly or not.
func descendants(all []entry, id string) []string {
	found := map[string]bool{}
	for queue := []string{id}; len(queue) > 0; queue = queue[1:] {
		for _, e := range all {
			if !found[e.ID] && e.needs(queue[0]) {
				found[e.ID], queue = true, append(queue, e.ID)
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}
