package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"quorate/protection"
	"quorate/protection/store/qcow2"

	"filippo.io/age"
)

// Limits on the length of a chain, after which a full backup is written.
const (
	// maxChain is the maximum number of images that are open at once; qemu-img opens them recursively.
	maxChain = 400
	// maxEncryptedChain is short because encrypted restore points cannot be merged: their space is freed only
	// when the whole chain is removed.
	maxEncryptedChain = 14
)

var errLongChain = fmt.Errorf("its chain has more than %d restore points, or a loop", maxChain)

// chains opens and holds the files that the disks of restore points need.
type chains struct {
	job *job
	dir dir
	// identities decrypt the images; without them, images are assumed to be unencrypted.
	identities []age.Identity
	openFiles
}

// file opens a file that must be there, and returns its size.
func (c *chains) file(name string) (*os.File, int64, error) {
	if err := c.job.step(); err != nil {
		return nil, 0, err
	}
	f, err := c.dir.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, damaged(name, err)
	} else if err != nil {
		return nil, 0, err
	}
	c.openFiles = append(c.openFiles, f)
	uncache(f)
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// link is one disk of one restore point in a chain.
type link struct {
	point protection.Point
	disk  protection.PointDisk
}

func (l link) name(suffix string) string { return path.Join(l.point.ID, l.disk.File+suffix) }

// links follows a disk's parents through the indexes, starting at its own restore point.
func (c *chains) links(p protection.Point, disk protection.PointDisk) ([]link, error) {
	all := []link{{p, disk}}
	for at := disk; at.Parent != ""; {
		parent, err := c.dir.index(at.Parent)
		if errors.Is(err, ErrNotFound) {
			err = fmt.Errorf("%w: %s needs the restore point %s, which is missing", ErrDamaged, p.ID, at.Parent)
		}
		if err != nil {
			return nil, err
		}
		var has bool
		if at, has = parent.Disk(disk.Name); !has || at.File != disk.File || parent.Key != p.Key {
			return nil, fmt.Errorf("%w: %s needs the disk %q of the restore point %s, which has no such disk",
				ErrDamaged, p.ID, disk.Name, parent.ID)
		}
		if all = append(all, link{parent, at}); len(all) > maxChain {
			return nil, damaged(p.ID, errLongChain)
		}
	}
	return all, nil
}

// sums opens the checksums of links.
func (c *chains) sums(links []link) (all sums, err error) {
	for _, l := range links {
		f, size, err := c.file(l.name(sumsSuffix))
		if err != nil {
			return nil, err
		}
		s, err := scanSums(f, size, c.job.step)
		if errors.Is(err, errSums) {
			err = damaged(l.name(sumsSuffix), err)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// layer is the image of a disk in one restore point.
type layer struct {
	*qcow2.Image
	name string
}

// explain adds the image's name to a read error.
func (l layer) explain(err error) error {
	if errors.Is(err, qcow2.ErrFormat) {
		return damaged(l.name, err)
	}
	return err
}

func (c *chains) image(id, file string) (l layer, err error) {
	l.name = path.Join(id, file+imageSuffix)
	if c.identities != nil {
		joined, err := c.decryptImage(l.name)
		if err == nil {
			l.Image, err = qcow2.Open(joined)
		}
		return l, l.explain(err)
	}
	f, _, err := c.file(l.name)
	if err == nil {
		l.Image, err = qcow2.Open(f)
	}
	return l, l.explain(err)
}

// backingName returns the name by which an image refers to its parent's image.
func backingName(parent, file string) string {
	if parent == "" {
		return ""
	}
	return "../" + parent + "/" + file + imageSuffix
}

// images follows the backing files of a disk as qemu-img does. During a merge, they are ahead of
// the indexes.
func (c *chains) images(id, file string) (all []layer, err error) {
	for len(all) < maxChain {
		l, err := c.image(id, file)
		if err != nil {
			return nil, err
		}
		all = append(all, l)
		if l.Backing == "" {
			return all, nil
		}
		id = strings.TrimPrefix(path.Dir(l.Backing), "../")
		if protection.CheckID(id) != nil || l.Backing != backingName(id, file) {
			return nil, damaged(l.name, fmt.Errorf("its backing file %q does not belong to a restore point", l.Backing))
		}
	}
	return nil, damaged(all[0].name, errLongChain)
}
