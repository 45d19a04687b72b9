package volume

import (
	"context"
	"fmt"

	"quorate/host/disk"
)

// Inspect loads a volume that is not in use, including its journal, without writing. The result supports
// reads, and Check without repair.
func Inspect(ctx context.Context, dev disk.Device) (*Volume, error) {
	l, err := ReadLabel(ctx, dev)
	if err != nil {
		return nil, fmt.Errorf("inspect the volume on %s: %w", dev.Info().URL, err)
	}
	v := &Volume{dev: dev, label: l, space: newSpace(l)}
	if _, err := v.load(ctx, ^uint64(0)); err != nil {
		return nil, fmt.Errorf("inspect volume %q on %s: %w", l.Name, dev.Info().URL, err)
	}
	return v, nil
}

// AdoptOptions specify the cluster that a volume will belong to.
type AdoptOptions struct {
	// Name is the new name.
	Name, Cluster string
	// Force allows adopting a volume that belongs to another cluster.
	Force bool
}

// Adopt assigns a volume that is not in use, with all its contents, to another cluster or again to its own.
// It clears the volume's session list. The next coordinator needs an epoch above the returned one. Adopt
// returns ErrForeign for another cluster's volume unless Force is set. After a crash, the volume has either
// the old or the new name, and can be adopted again.
func Adopt(ctx context.Context, dev disk.Device, o AdoptOptions) (Label, uint64, error) {
	if o.Name == "" || len(o.Name) > maxText || len(o.Cluster) > maxText {
		return Label{}, 0, fmt.Errorf("add the existing volume on %s: its name %q must be 1 to %d bytes long, and the cluster name must not "+
			"exceed that limit", dev.Info().URL, o.Name, maxText)
	}
	v, err := Inspect(ctx, dev)
	if err != nil {
		return Label{}, 0, err
	}
	if v.label.Cluster != o.Cluster && !o.Force {
		return Label{}, 0, fmt.Errorf("add the existing volume %q: %w: it belongs to the cluster %q; use --force to take it from that cluster",
			v.label.Name, ErrForeign, v.label.Cluster)
	}
	r, err := v.readRoot(ctx)
	if err != nil {
		return Label{}, 0, fmt.Errorf("add the existing volume %q: %w", v.label.Name, err)
	}
	v.epoch = r.epoch + 1
	for _, s := range v.Sessions() {
		v.DropSession(s)
	}
	if err := v.Close(ctx); err != nil {
		return Label{}, 0, fmt.Errorf("add the existing volume %q: %w", v.label.Name, err)
	}
	next := v.label
	next.Name, next.Cluster = o.Name, o.Cluster
	if at := tailOffset(dev.Info().Size); at >= next.Size {
		// The LUN has grown. Write a label at its new end, which is the fallback if the first copy is torn.
		if err := dev.WriteAt(ctx, next.encode(), at); err != nil {
			return Label{}, 0, fmt.Errorf("add the existing volume %q: %w", v.label.Name, err)
		}
		if err := dev.Flush(ctx); err != nil {
			return Label{}, 0, fmt.Errorf("add the existing volume %q: %w", v.label.Name, err)
		}
	}
	if err := writeLabels(ctx, dev, next); err != nil {
		return Label{}, 0, err
	}
	return next, v.epoch, nil
}
