package volume

import (
	"context"
	"errors"
	"fmt"

	"quorate/host/disk"
)

// ErrForeign means that a LUN contains foreign data.
var ErrForeign = errors.New("the LUN contains data")

// Foreign describes the data on a LUN, or returns "" if its first 128 KiB and the label in its last
// MiB are empty.
func Foreign(ctx context.Context, dev disk.Device) (string, error) {
	l, err := ReadLabel(ctx, dev)
	switch {
	case err == nil:
		return fmt.Sprintf("the volume %q of cluster %q", l.Name, l.Cluster), nil
	case !errors.Is(err, ErrNotVolume) && !errors.Is(err, errCorrupt):
		return "", err
	}
	return disk.ReadSignature(ctx, dev)
}
