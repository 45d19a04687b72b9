package volume

import (
	"context"
	"fmt"
)

// Upgrade gives the volume version 2 of the format, which has the larger limits. Only the labels change. The
// label at the start of the LUN is written last, so if it has version 2, no copy has version 1: a program
// that knows only version 1 refuses the volume even if it falls back to a copy. After a crash or an error the
// volume has either version, and can be upgraded again. A journal write or a checkpoint may be in progress.
func (v *Volume) Upgrade(ctx context.Context) error {
	if v.label.Large {
		return nil
	}
	next := v.label
	next.Large = true
	places := []int64{spareLabel, tailOffset(next.Size)}
	if at := tailOffset(v.dev.Info().Size); at >= next.Size { // the LUN has grown, and ReadLabel looks at its new end
		places = append(places, at)
	}
	if err := v.writeLabelInOrder(ctx, v.session(), next, append(places, 0)); err != nil {
		return fmt.Errorf("upgrade volume %q to format version %d: %w", next.Name, largeVersion, err)
	}
	v.label.Large = true
	return nil
}

// writeLabelInOrder makes each copy of a label durable before it writes the next.
func (v *Volume) writeLabelInOrder(ctx context.Context, session uint64, l Label, places []int64) error {
	for _, at := range places {
		if err := v.dev.WriteAt(ctx, l.encode(), at); err != nil {
			return err
		}
		if err := v.flushSession(ctx, session); err != nil {
			return err
		}
	}
	return nil
}
