package backupjob

import (
	"context"

	"quorate/protection"
)

// confirmed has each disk of a source fail unless confirm succeeds after the last that is read of it. The
// locks on the files of a machine that is off are lost when this node is fenced, and the machine may then
// have run elsewhere between two reads.
func confirmed(source protection.Source, confirm func(context.Context) error) protection.Source {
	return func(ctx context.Context, base protection.Base) (protection.Snapshot, error) {
		snapshot, err := source(ctx, base)
		if err != nil {
			return nil, err
		}
		out := confirmedSnapshot{Snapshot: snapshot}
		for _, d := range snapshot.Disks() {
			out.disks = append(out.disks, &confirmedDisk{Disk: d, confirm: confirm})
		}
		return out, nil
	}
}

type confirmedSnapshot struct {
	protection.Snapshot
	disks []protection.Disk
}

// Disks implements protection.Snapshot.
func (s confirmedSnapshot) Disks() []protection.Disk { return s.disks }

type confirmedDisk struct {
	protection.Disk
	confirm func(context.Context) error
	// end is the offset after the last extent.
	end int64
}

// Extents implements protection.Disk.
func (d *confirmedDisk) Extents(ctx context.Context) ([]protection.Extent, bool, error) {
	list, changed, err := d.Disk.Extents(ctx)
	if err != nil {
		return nil, false, err
	}
	if len(list) == 0 {
		return list, changed, d.confirm(ctx)
	}
	d.end = list[len(list)-1].End()
	return list, changed, nil
}

// Read implements protection.Disk.
func (d *confirmedDisk) Read(ctx context.Context, b []byte, offset int64) error {
	if err := d.Disk.Read(ctx, b, offset); err != nil || offset+int64(len(b)) < d.end {
		return err
	}
	return d.confirm(ctx)
}
