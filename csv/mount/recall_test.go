package mount_test

import (
	"bytes"
	"context"
	"testing"
	"testing/synctest"
	"time"

	"quorate/csv/volume"
	"quorate/host/disk"
)

// paused is a device whose writes wait while hold is set.
type paused struct {
	disk.Device
	hold chan struct{} // writes resume when the channel is closed
}

func (p *paused) WriteAt(ctx context.Context, b []byte, at int64) error {
	if p.hold != nil {
		<-p.hold
	}
	return p.Device.WriteAt(ctx, b, at)
}

// TestRecallDuringAWrite checks that a write to new space that is in progress when another node accesses the
// file is reported as soon as it completes. The synctest clock only advances when all goroutines are blocked,
// so it shows that no goroutine waited for a timer.
func TestRecallDuringAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dev *paused
		g := newGrowing(t, small, func(r *rig) *node {
			dev = &paused{Device: r.open("node1")}
			return r.clientOn(1, dev)
		})
		p := bytes.Repeat([]byte{3}, volume.BlockSize)
		dev.hold = make(chan struct{})
		done := make(chan error, 2)
		go func() { done <- g.a.Write(g.ino, p, int64(len(g.want))) }()
		synctest.Wait()
		began := time.Now()
		go func() { _, err := g.b.Stat(g.ino); done <- err }()
		synctest.Wait()
		close(dev.hold)
		must(t, <-done)
		must(t, <-done)
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the other node's Stat waited %v, want no wait", waited)
		}
		g.want = append(g.want, p...)
		g.checkContents(g.b)
	})
}
