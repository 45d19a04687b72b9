package validate

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
)

// slowWrites is the durable write latency above which a LUN is too slow for the witness: the election timeout
// of the profile `normal`, 1.5 s, must be ten times the longest write.
const slowWrites = 150 * time.Millisecond

// checkLoad makes all nodes read and write a free LUN at once, and measures the latency of durable writes. It
// is skipped in an existing cluster, whose VMs may use other LUNs of the same SAN.
func (r *run) checkLoad(ctx context.Context, l *lun) {
	c := &apipb.Check{
		Category: Storage, Name: "Writes under load", Subject: l.name(),
		Advice: r.withProfileAdvice("The election timeout must be ten times the longest write to the witness, and databases in VMs " +
			"wait for each such write. Check the load of the SAN, its write cache and the storage network."),
	}
	if r.joined() {
		c.Result, c.Advice = Skipped, ""
		c.Text = "left out, because the load would slow down the cluster's VMs"
		r.add(c)
		return
	}
	r.begin("testing writes under load on %s", l.name())
	t := r.tester(l)
	defer t.close(ctx)
	results, faults := make([]*apipb.ProbeLunResponse, len(l.seen)), make([]error, len(l.seen))
	var wg sync.WaitGroup
	for i, n := range l.seen {
		wg.Go(func() { results[i], faults[i] = t.step(ctx, n, &apipb.ProbeLunRequest{Step: "load"}) })
	}
	wg.Wait()
	var fine, slow, failed []string
	for i, n := range l.seen {
		switch res, err := results[i], faults[i]; {
		case err != nil:
			failed = append(failed, oneLine(err))
		case res.Conflict || len(res.LatencyUs) == 0:
			failed = append(failed, n.Name+" could not write anything")
		default:
			worst := percentile(res.LatencyUs, 100)
			text := fmt.Sprintf("a write of %s is durable after %v (p50), %v at most", n.Name, percentile(res.LatencyUs, 50), worst)
			fine = append(fine, text)
			if worst > r.latencyLimit(slowWrites) {
				slow = append(slow, text)
			}
		}
	}
	c.Result, c.Text = grade(Warning, slow, strings.Join(fine, "; ")+cache(l.able))
	if len(failed) > 0 {
		c.Result, c.Text = Failed, "writes cannot be made durable: "+strings.Join(failed, "; ")
		c.Advice = "Look for errors in the SAN's log. Do not use a LUN that refuses to flush its cache (SYNCHRONIZE CACHE): " +
			"VMs would lose data if the SAN lost power."
		l.unfit = "writes to it cannot be made durable"
	}
	r.add(c)
}

// cache describes whether a LUN needs flushes, if that is known.
func cache(able *apipb.ProbeLunResponse) string {
	switch {
	case able.GetWriteCache():
		return "; the LUN has a volatile write cache, which was flushed after each write"
	case able != nil && able.WriteCache != nil:
		return "; the LUN reports no volatile write cache"
	}
	return ""
}
