package noded

import (
	"context"
	"testing"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

// TestStopRemovesTheKeyFromAllPathsOfTheKernel checks that a stopping node unregisters on every path. A node
// that reports its own stop is not fenced, so no path may still pass its writes.
func TestStopRemovesTheKeyFromAllPathsOfTheKernel(t *testing.T) {
	const own, other disk.Key = 0x101, 0x102
	r := newRig(t)
	r.format(r.start(1, 1))
	for nexus, key := range map[string]disk.Key{"lost path": own, "path in use": own, "other node": other} {
		must(t, reserve(background, r.lun.Nexus(nexus), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: key}))
	}
	must(t, reserve(background, r.lun.Nexus("other node"),
		disk.ReserveOut{Action: disk.ReserveAction, Key: other, Type: disk.WriteExclusiveRegistrantsOnly}))

	a := &attached{name: "Volume1", lun: &keeperpb.Lun{Url: "/dev/mapper/mpatha"}, key: own, log: zap.NewNop()}
	must(t, a.settle(background, func(context.Context) (disk.LUN, error) { return r.lun.Nexus("path in use"), nil }))

	var left disk.Reservations
	must(t, pastAttentions(func() (err error) {
		left, err = r.lun.Nexus("other node").Reservations(background)
		return err
	}))
	if left.Has(own) || left.Holder != other {
		t.Errorf("the LUN has the keys %v and the holder %v, want only those of the other node", left.Keys, left.Holder)
	}
}
