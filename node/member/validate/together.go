package validate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
)

// mostTogether limits the LUNs that are taken over at once: a node has 64 sessions for tests.
const mostTogether = 32

// checkTogether takes all free LUNs over at the same moment, as after the failure of a node that owned them
// all. Some SANs serialize resets, or lose one of several.
func (r *run) checkTogether(ctx context.Context, luns []*lun) {
	free := slices.DeleteFunc(slices.Clone(luns), func(l *lun) bool { return l.unfit != "" || !l.taken })
	free = free[:min(len(free), mostTogether)]
	if len(free) < 2 {
		return
	}
	r.begin("taking %d LUNs over at once", len(free))
	ctx, cancel := context.WithTimeout(ctx, lunTimeout)
	defer cancel()
	took, faults := make([]time.Duration, len(free)), make([]error, len(free))
	var wg sync.WaitGroup
	for i, l := range free {
		wg.Go(func() {
			t := r.tester(l)
			defer t.close(ctx)
			done, _, err := r.takeOver(ctx, t)
			if err != nil {
				faults[i] = fmt.Errorf("%s: %w", l.name(), err)
				return
			}
			took[i] = done[0].took
		})
	}
	wg.Wait()
	c := &apipb.Check{
		Category: Storage, Name: "Simultaneous failover", Subject: r.names(),
		Advice: "Each LUN can be taken over alone, but not all at the same moment, as after the failure of a node. " +
			"Look for errors in the SAN's log, and update its firmware.",
	}
	var alone time.Duration
	for _, l := range free {
		alone = max(alone, l.took)
	}
	slowest := slices.Max(took)
	c.Result, c.Text = Passed,
		fmt.Sprintf("%d LUNs were taken over from node to node at the same moment, each in %v at most; one alone took %v",
			len(free), slowest.Round(time.Millisecond), alone.Round(time.Millisecond))
	if slowest > slowTakeover {
		c.Result = Warning
		c.Advice = "Check the load of the SAN and the storage network: after a node failure, its VMs wait for this takeover."
	}
	if err := errors.Join(faults...); err != nil {
		unfit := failCheck(c, err, "it cannot be taken over at the same moment as others")
		for i, l := range free {
			if faults[i] != nil {
				l.unfit = unfit
			}
		}
	}
	r.add(c)
}
