//go:build cgo

package iscsi

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"quorate/host/disk"
	"quorate/test/lab/tgt"
)

// TestCommandsThatAResetDrops has the target silently drop a node's outstanding commands at another node's
// reset (TAS=0). The node must detect that on its existing session, at any queue depth, and no write's
// outcome may be uncertain.
func TestCommandsThatAResetDrops(t *testing.T) {
	for name, depth := range map[string]int{"one at a time": 1, "many": 16} {
		t.Run(name, func(t *testing.T) {
			ctx := testContext(t)
			_, o := startTarget(t, func(o *tgt.Options) {
				const size = 8 << 20
				slowBacking(t, filepath.Join(o.Dir, "slow.img"), size, &slowFile{delay: 50 * time.Millisecond})
				o.LUNs = append(o.LUNs, tgt.LUN{Number: 3, Name: "slow", Size: size})
				o.Drops = true
			})
			o.LUN = 3
			a, err := Open(ctx, node(o, "a"))
			must(t, err)
			defer a.Close()
			g := admitted(t, node(o, "b"), 0xb)
			session := g.LUN().(disk.Sessioned).Session()
			var writes sync.WaitGroup
			var done atomic.Int64
			stop, end := context.WithCancel(ctx)
			defer end()
			for i := range depth {
				writes.Go(func() {
					for stop.Err() == nil && !t.Failed() {
						if err := g.WriteAt(ctx, make([]byte, 4096), int64(i)*4096); err != nil {
							t.Errorf("write: %v; uncertain: %v", err, disk.Uncertain(err))
						}
						done.Add(1)
					}
				})
			}
			more := func() { // waits for more writes than are in flight now
				for want := done.Load() + int64(2*depth); done.Load() < want && !t.Failed(); {
					time.Sleep(time.Millisecond)
				}
			}
			begin := time.Now()
			for range 3 {
				more()
				must(t, a.ResetUnit(ctx))
			}
			more()
			end()
			writes.Wait()
			t.Logf("%d writes and 3 resets took %v", done.Load(), time.Since(begin))
			if now := g.LUN().(disk.Sessioned).Session(); now != session {
				t.Error("the session changed during another node's resets, want the same session")
			}
		})
	}
}
