package store

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"time"

	"quorate/protection"
	"quorate/protection/store/qcow2"

	"filippo.io/age"
)

// extentsTime is how long it may take to find the data of a disk with millions of holes.
const extentsTime = 30 * time.Minute

// diskPlan is how a disk will be stored.
type diskPlan struct {
	protection.PointDisk
	from protection.Disk
	// extents are the ranges to read, in whole blocks up to the end of the disk.
	extents []protection.Extent
	known   sums
}

func (d *draft) plan(disks []protection.Disk) (plans []diskPlan, err error) {
	taken := map[string]bool{}
	for _, disk := range d.parent.Disks {
		taken[disk.File] = true
	}
	for _, disk := range disks {
		if slices.ContainsFunc(plans, func(p diskPlan) bool { return p.Name == disk.Name() }) {
			return nil, fmt.Errorf("the VM has two disks named %q", disk.Name())
		}
		p, err := d.planDisk(disk)
		if err != nil {
			return nil, fmt.Errorf("disk %s: %w", disk.Name(), err)
		}
		for n := 0; p.File == ""; n++ {
			if name := fmt.Sprint("disk", n); !taken[name] {
				p.File, taken[name] = name, true
			}
		}
		d.job.count(protection.Progress{Total: p.Read})
		plans = append(plans, p)
	}
	return plans, nil
}

func (d *draft) planDisk(disk protection.Disk) (diskPlan, error) {
	before, _ := d.parent.Disk(disk.Name())
	p := diskPlan{
		from: disk, Name: disk.Name(), Size: disk.Size(), File: before.File, Method: protection.Full,
	}
	// A disk never shrinks within a chain, so that no merge brings back truncated data.
	if known := d.known[p.Name]; known != nil && p.Size >= before.Size {
		p.Parent = d.parent.ID
		p.Method = protection.Compare
		p.known = known
		p.Increments = before.Increments + 1
	}
	d.job.atSource.Store(true)
	var extents []protection.Extent
	var changed bool
	err := d.job.allow(extentsTime, func() (err error) { extents, changed, err = disk.Extents(d.job.ctx); return err })
	d.job.atSource.Store(false)
	if err != nil {
		return p, err
	}
	if changed {
		if p.known == nil || p.Size != before.Size {
			return p, errors.New("only its changes were offered, but there is no restore point on which they are based")
		}
		p.Method = protection.Bitmap
	}
	last := int64(0)
	for _, e := range extents {
		if e.Offset < last || e.Length <= 0 || e.Length > p.Size-e.Offset {
			return p, fmt.Errorf("its %d bytes at %d are out of order, or beyond its size of %d", e.Length, e.Offset, p.Size)
		}
		last = e.End()
		from := e.Offset / blockSize * blockSize
		p.extents = protection.AppendExtent(p.extents, protection.Extent{Offset: from, Length: min(p.Size, blocksIn(last)*blockSize) - from})
	}
	for _, e := range p.extents {
		p.Read += e.Length
	}
	return p, d.job.step()
}

// blocksIn rounds up.
func blocksIn(bytes int64) int64 { return (bytes + blockSize - 1) / blockSize }

// writeFixed writes a file that never changes, encrypted if the point is, and returns its size.
func (d *draft) writeFixed(file string, fill func(io.Writer) error) (int64, error) {
	out, err := d.dir.create(d.job, path.Join(d.folder, file))
	if err != nil {
		return 0, err
	}
	h := sha256.New()
	to := io.MultiWriter(out, h)
	if d.point.Key == "" {
		err = fill(to)
	} else if sealed, sealErr := age.Encrypt(to, d.encrypt.recipients...); sealErr != nil {
		err = sealErr
	} else if err = fill(sealed); err == nil {
		err = sealed.Close()
	}
	err = out.finish(err)
	d.point.Checksums[file] = hex.EncodeToString(h.Sum(nil))
	return out.at, err
}

func (d *draft) writeWhole(file string, content []byte) (int64, error) {
	return d.writeFixed(file, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// writeImage writes a plain image, and returns its size.
func writeImage(out *output, h qcow2.Header, fill func(*qcow2.Writer) error) (int64, error) {
	if err := out.seek(qcow2.Cluster); err != nil {
		return 0, err
	}
	head, err := writeBody(out, h, fill)
	size := out.at + int64(len(out.buffer))
	if err == nil {
		err = out.seek(0)
	}
	if err == nil {
		_, err = out.Write(head)
	}
	return size, err
}

func writeBody(to io.Writer, h qcow2.Header, fill func(*qcow2.Writer) error) (head []byte, err error) {
	w, err := qcow2.NewWriter(to, h)
	if err == nil {
		err = fill(w)
	}
	if err != nil {
		return nil, err
	}
	return w.Finish()
}

// storeImage writes the image of a disk, and returns its size.
func (d *draft) storeImage(p diskPlan, fill func(*qcow2.Writer) error) (int64, error) {
	name := p.File + imageSuffix
	h := qcow2.Header{Size: p.Size, Backing: backingName(p.Parent, p.File), BackingFormat: "qcow2", Compressed: d.compress}
	if d.point.Key == "" {
		out, err := d.dir.create(d.job, path.Join(d.folder, name))
		if err != nil {
			return 0, err
		}
		size, err := writeImage(out, h, fill)
		return size, out.finish(err)
	}
	var head []byte
	body, err := d.writeFixed(name+bodySuffix, func(to io.Writer) (err error) {
		head, err = writeBody(to, h, fill)
		return err
	})
	if err != nil {
		return 0, err
	}
	size, err := d.writeWhole(name+headSuffix, head)
	return size + body, err
}

func (d *draft) writeDisk(p diskPlan) error {
	out, err := d.dir.create(d.job, path.Join(d.folder, p.File+sumsSuffix))
	if err != nil {
		return err
	}
	c := &copier{job: d.job, plan: p, key: d.encrypt.sumsKey, compress: d.compress, sums: newSumsWriter(out), loaded: -1}
	if p.Stored, err = d.storeImage(p, c.run); err == nil {
		err = c.sums.finish()
	}
	if err := out.finish(err); err != nil {
		return fmt.Errorf("disk %s: %w", p.Name, err)
	}
	d.point.Disks = append(d.point.Disks, p.PointDisk)
	return nil
}
