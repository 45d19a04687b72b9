package noded

import (
	"context"
	"sync"
	"time"

	"quorate/csv"
)

const (
	// probeEvery is how often each volume's LUN is checked, whether or not there is other I/O.
	probeEvery = time.Second
	// probeLimit limits one check.
	probeLimit = 5 * time.Second
)

// probe checks the key and path of every attached volume. Otherwise a node that writes nothing, or whose
// writes all wait for a coordinator, would not notice losing them.
func (k *Keeper) probe(ctx context.Context) {
	tick := time.NewTicker(probeEvery)
	defer tick.Stop()
	last := k.o.Clock()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := k.o.Clock()
		elapsed := min(now-last, 2*probeEvery)
		last = now
		k.enforceServiceLease()
		k.mu.Lock()
		k.probeDirectories(ctx)
		k.probeDisks(ctx)
		for _, a := range k.volumes {
			if a.probing.CompareAndSwap(false, true) {
				k.work.Go(func() {
					defer a.probing.Store(false)
					ctx, cancel := context.WithTimeout(ctx, probeLimit)
					defer cancel()
					a.measureSilence(a.gate.Check(ctx), elapsed) // the gate also stores the result
				})
			}
			if a.c.Status().Access != csv.Direct || a.gate.path.Lost() {
				a.touch(&k.work)
			}
		}
		k.mu.Unlock()
	}
}

// measureSilence measures how long nodes have not responded to the local coordinator. It counts only time in
// which the LUN responds to this node and the coordinator is not waiting for I/O.
func (a *attached) measureSilence(lun error, elapsed time.Duration) {
	c := a.coordinating()
	var owing, at map[csv.NodeID]uint64
	ok := false
	if c != nil && lun == nil {
		if owing, ok = c.Owing(); ok {
			at = c.Status().Holders
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case c == nil || lun != nil:
		a.silence = csv.Silence{}
	case ok:
		a.silence.Tick(owing, elapsed)
		a.owedAt = at
	}
}

// touch makes the client issue a read to test its access to the LUN, even if no VM does I/O.
func (a *attached) touch(work *sync.WaitGroup) {
	if a.touching.CompareAndSwap(false, true) {
		work.Go(func() {
			defer a.touching.Store(false)
			_ = a.c.Touch()
		})
	}
}
