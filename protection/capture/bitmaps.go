package capture

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"quorate/host/qemu/qmp"
	"quorate/protection"
)

// changesBitmap is a copy of the base's bitmap at the moment of a snapshot.
const changesBitmap = "backup-changes"

// maxBits limits the bitmap of a disk, because a migration sends it while the VM is paused. One bit covers 64
// KiB for disks up to 16 GiB, and 4 MiB at 1 TiB. A coarse bitmap costs reads but no space, because the store
// compares the data.
const maxBits = 1 << 18

// maxGranularity is the most that one bit covers, in bytes. It takes precedence for disks of more than 8 TiB,
// whose bitmaps have up to 256 KiB: otherwise each changed block would cost up to 256 MiB of reads.
const maxGranularity = 32 << 20

func bitmapName(series, mark string) string {
	id := sha256.Sum256([]byte(series))
	return fmt.Sprintf("%s%x-%s", qmp.OwnBitmap, id[:8], mark)
}

func inSeries(name, series string) bool { return strings.HasPrefix(name, bitmapName(series, "")) }

func newBitmap(name string, size int64) qmp.Bitmap {
	b := qmp.Bitmap{Name: name, Granularity: protection.BlockSize, Recording: true}
	for size/b.Granularity > maxBits && b.Granularity < maxGranularity {
		b.Granularity *= 2
	}
	return b
}

func dropBitmaps(ctx context.Context, q *qmp.Monitor, nodes []qmp.TrackedNode, drop func(name string) bool) (err error) {
	for _, n := range nodes {
		for _, b := range n.Bitmaps {
			if drop(b.Name) && !b.Busy {
				err = errors.Join(err, q.RemoveBitmap(ctx, n.Name, b.Name))
			}
		}
	}
	return err
}

func forget(ctx context.Context, m Machine, drop func(name string) bool) error {
	q, err := m.Monitor(ctx)
	if err != nil {
		return err
	}
	nodes, err := q.QueryTrackedNodes(ctx)
	if err != nil {
		return err
	}
	return dropBitmaps(ctx, q, nodes, drop)
}

// Forget removes the bitmaps of a series that gets no more restore points.
func Forget(ctx context.Context, m Machine, series string) error {
	return forget(ctx, m, func(name string) bool { return inSeries(name, series) })
}
