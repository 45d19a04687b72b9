package lab

import (
	"context"
	"fmt"
	"slices"

	"quorate/test/lab/tgt"
)

// ThinLUN makes a LUN thinly provisioned until the target restarts. Only tgt supports this.
func (l *Lab) ThinLUN(ctx context.Context, name string) error {
	i := slices.IndexFunc(luns, func(lun tgt.LUN) bool { return lun.Name == name })
	if i < 0 || l.o.SAN != SANTgt {
		return fmt.Errorf("a LUN %q of %s cannot be made thin", name, l.o.SAN)
	}
	t := l.tgt()
	return run(ctx, l.box(sanBox), t.MakeThin(luns[i].Number), t.Env())
}
