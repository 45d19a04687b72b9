package noded

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/host/disk/iscsi"
	"quorate/test/kit/wait"
	"quorate/test/lab/tgt"
	"quorate/test/lab/tgt/tgttest"
)

// counted counts the resets of one node.
type counted struct {
	disk.LUN
	resets atomic.Int64
}

func (c *counted) ResetUnit(ctx context.Context) error {
	c.resets.Add(1)
	return c.LUN.ResetUnit(ctx)
}

// Session implements disk.Sessioned.
func (c *counted) Session() uint64 { return c.LUN.(disk.Sessioned).Session() }

// TestFenceIsTheOnlyReset fences one node while three nodes write, on a target that silently drops their
// commands at the reset (TAS=0). It checks that none of them resets the LUN in turn, which would drop the
// others' commands again.
func TestFenceIsTheOnlyReset(t *testing.T) {
	_, portal := tgttest.Start(t, tgt.Options{
		IQN: target, Drops: true, LUNs: []tgt.LUN{{Number: 1, Name: "V", Size: 64 << 20, ID: "51000002", Serial: "B0002", Sync: true}},
	})
	ctx, cancel := context.WithTimeout(background, 2*time.Minute)
	defer cancel()
	open := func(n int) (*counted, *gate) {
		l, err := iscsi.Open(ctx, iscsi.Options{
			Portal: portal, Target: target, LUN: 1, InitiatorName: fmt.Sprintf("iqn.2026-11.test.quorate:n%d", n), Timeout: 3 * time.Second,
		})
		must(t, err)
		c := &counted{LUN: l}
		guard, err := disk.NewGuard(c, disk.GuardOptions{Type: disk.WriteExclusiveRegistrantsOnly, Permit: func() error { return nil }})
		must(t, err)
		t.Cleanup(func() { _ = guard.Close() })
		must(t, guard.Admit(ctx, disk.Key(n)))
		return c, newGate(guard, func(error) {})
	}
	var luns []*counted
	var writes sync.WaitGroup
	var done [3]atomic.Int64
	writing, stop := context.WithCancel(ctx)
	defer stop()
	for n := range done {
		lun, g := open(n + 1)
		luns = append(luns, lun)
		for i := range 16 {
			writes.Go(func() {
				for writing.Err() == nil {
					if err := g.WriteAt(ctx, make([]byte, 64<<10), int64(n*16+i)*64<<10); err != nil {
						t.Errorf("node %d: %v", n+1, err)
						return
					}
					done[n].Add(1)
				}
			})
		}
	}
	open(9)
	all := func() { // waits until all writes in progress have completed
		for n := range done {
			from := done[n].Load()
			wait.For(t, "writes of a node", func() bool { return t.Failed() || done[n].Load() >= from+32 })
		}
	}
	for victim := disk.Key(9); victim < 12; victim++ { // these keys do not exist, so the fence consists only of a reset
		all()
		_, err := disk.Fence(ctx, luns[0], disk.FenceRequest{Own: 1, Victim: victim, Type: disk.WriteExclusiveRegistrantsOnly})
		must(t, err)
	}
	all()
	stop()
	writes.Wait()
	if a, b, c := luns[0].resets.Load(), luns[1].resets.Load(), luns[2].resets.Load(); a != 3 || b+c != 0 {
		t.Errorf("resets per node after 3 fences by the first node = %d, %d, %d, want 3, 0, 0", a, b, c)
	}
}
