package store

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"quorate/protection"
	"quorate/protection/store/qcow2"

	"golang.org/x/sys/unix"
)

// merge makes a point independent of its hidden parent. For each disk it replaces the image, then the
// checksums, then the index. The point reads the same after each of these steps, and each can be
// repeated. With last, no other point needs the parent, so its images may be used up.
func (d dir) merge(j *job, parent protection.Point, child *protection.Point, last bool) error {
	leftovers, _ := fs.Glob(d.FS(), path.Join(child.ID, "*"+newSuffix)) // its only error is a bad pattern
	for _, name := range leftovers {
		if err := d.Remove(name); err != nil {
			return err
		}
	}
	for i, disk := range child.Disks {
		if disk.Parent != parent.ID {
			continue
		}
		below, has := parent.Disk(disk.Name)
		if !has || below.File != disk.File {
			return fmt.Errorf("%w: %s has no disk %q", ErrDamaged, parent.ID, disk.Name)
		}
		stored, err := d.mergeDisk(j, link{*child, disk}, link{parent, below}, last)
		if err != nil {
			return err
		}
		next := *child
		next.Disks = slices.Clone(child.Disks)
		next.Disks[i].Parent, next.Disks[i].Stored = below.Parent, stored
		if err := d.replaceJSON(j, path.Join(child.ID, indexFile), next); err != nil {
			return err
		}
		*child = next
	}
	return nil
}

// mergeDisk returns the new size of the upper image.
func (d dir) mergeDisk(j *job, upper, lower link, last bool) (int64, error) {
	c := chains{job: j, dir: d}
	defer c.Close()
	both, err := c.sums([]link{upper, lower})
	if err != nil {
		return 0, err
	}
	top, err := c.image(upper.point.ID, upper.disk.File)
	if err != nil {
		return 0, err
	}
	switch {
	case top.Backing != backingName(lower.point.ID, lower.disk.File): // done before a crash
	case last && lower.disk.Size == upper.disk.Size:
		err = d.commitImage(j, top, lower.name(imageSuffix))
	default:
		err = c.rewriteImage(top, lower)
	}
	if err == nil {
		err = d.replace(j, upper.name(sumsSuffix), func(out *output) error { return writeSums(out, both, upper.disk.Size) })
	}
	if err != nil {
		return 0, err
	}
	info, err := d.Stat(top.name)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// commitImage writes an image into its backing image, which then takes its place. That takes as long
// as the upper one is large, and little space. The name of the next backing file is right in both
// folders.
func (d dir) commitImage(j *job, top layer, base string) error {
	// If an NFS server has given this lock to another node, it refuses the writes to this descriptor.
	f, err := d.lock(base, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := qcow2.Commit(inPlace{f, j}, top.Image, j.step); err != nil {
		return layer{name: base + " or " + top.name}.explain(err)
	}
	return d.move(j, base, top.name)
}

// rewriteImage replaces an image by one that has the blocks of its backing image too.
func (c *chains) rewriteImage(top layer, lower link) error {
	base, err := c.image(lower.point.ID, lower.disk.File)
	if err != nil {
		return err
	}
	return c.dir.replace(c.job, top.name, func(out *output) error {
		h := qcow2.Header{Size: top.Size, Backing: base.Backing, BackingFormat: "qcow2"}
		_, err := writeImage(out, h, func(w *qcow2.Writer) error { return qcow2.Union(w, top.Image, base.Image, c.job.step) })
		return layer{name: base.name + " or " + top.name}.explain(err)
	})
}

// writeSums writes all records of several files into one.
func writeSums(out *output, all sums, size int64) error {
	to := newSumsWriter(out)
	for n := range windows(size) {
		w, err := all.window(n)
		for i := int64(0); err == nil && w != nil && i < windowBlocks; i++ {
			if w.recorded[i] {
				err = to.put(n*windowBlocks+i, w.sums[i])
			}
		}
		if err != nil {
			return err
		}
	}
	return to.finish()
}

// inPlace is an image that a job changes.
type inPlace struct {
	*os.File
	job *job
}

// ReadAt counts as progress, because a large image has many tables.
func (f inPlace) ReadAt(b []byte, at int64) (int, error) {
	f.job.activeNow()
	return f.File.ReadAt(b, at)
}

// Sync is a step of the job.
func (f inPlace) Sync() error {
	if err := f.File.Sync(); err != nil {
		return err
	}
	return f.job.step()
}

// Discard implements qcow2.File. Where there are no holes, a later merge uses the space again.
func (f inPlace) Discard(offset, length int64) {
	f.job.activeNow()
	_ = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
}
