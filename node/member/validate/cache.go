package validate

import (
	"context"
	"errors"

	"quorate/cluster/api/apipb"
)

// tryLUN tests arbitration, takeover and UNMAP on a free LUN, and checks which writes survive a power loss.
func (r *run) tryLUN(ctx context.Context, l *lun) {
	ctx, cancel := context.WithTimeout(ctx, lunTimeout)
	defer cancel()
	t := r.tester(l)
	defer t.close(ctx)
	if l.unfit == "" && len(l.seen) > 1 {
		r.checkArbitration(ctx, t)
	}
	if l.unfit == "" && len(l.seen) > 1 {
		r.checkFailover(ctx, t)
	}
	if l.unfit == "" && len(l.seen) > 1 {
		r.checkUnmap(ctx, t)
	}
	if l.able.GetReservations() {
		r.checkCache(ctx, t)
	}
}

// checkCache determines which writes survive a power loss of the SAN: whether the LUN has a volatile write
// cache (WCE in the caching mode page, SBC-3 6.4.5), and whether SYNCHRONIZE CACHE and a write with FUA
// succeed. A LUN that is not free is only queried.
func (r *run) checkCache(ctx context.Context, t tester) {
	able := t.lun.able
	c := &apipb.Check{Category: Storage, Name: "Write cache", Subject: t.lun.name(), Result: Passed}
	defer r.add(c)
	if able.Type != 0 || able.Conflict {
		c.Result, c.Text = Skipped, "unknown while the LUN is reserved: whether it has a volatile write cache"
		return
	}
	c.Text = cacheText(able)
	if able.WriteCache == nil {
		c.Result = Warning
		c.Advice = "Find out from the SAN's documentation whether its write cache keeps its contents without power. " +
			"Quorate flushes the cache whenever data must be durable, as if it did not."
	}
	if t.lun.unfit != "" {
		c.Text += "; whether it can be flushed was not tested: " + t.lun.unfit
		return
	}
	flushed, forced := t.try(ctx, "flush"), t.try(ctx, "fua")
	answer := targetError("")
	switch {
	case errors.As(flushed, &answer):
		c.Result = Failed
		c.Text += ". It refuses to flush its cache (SYNCHRONIZE CACHE): " + oneLine(flushed)
		c.Advice = "Do not use this LUN: when the SAN loses power, VMs would lose data that was acknowledged as durable. " +
			"Enable SYNCHRONIZE CACHE on the SAN, or use another SAN."
		t.lun.unfit = "its write cache cannot be flushed"
	case flushed != nil:
		c.Result = Warning
		c.Text += "; whether it can be flushed could not be tested: " + oneLine(flushed)
		c.Advice = "Check that clusterd runs on every node and that all of them reach the SAN, and validate again."
	case able.GetFua() && errors.As(forced, &answer):
		c.Result = Warning
		c.Text += ". SYNCHRONIZE CACHE succeeds, but writes with FUA are refused although the target reports that it supports them " +
			"(DPOFUA=1): " + oneLine(forced)
		c.Advice = "Quorate needs no FUA. But a kernel that uses this LUN itself would report errors of its file system: " +
			"update the firmware of the SAN, or disable FUA there."
	case able.GetFua():
		c.Text += ". SYNCHRONIZE CACHE and writes with FUA succeed"
	default:
		c.Text += ". SYNCHRONIZE CACHE succeeds; FUA is not supported, and not needed"
	}
}

// try does a step on the first node that sees the LUN.
func (t tester) try(ctx context.Context, step string) error {
	res, err := t.step(ctx, t.lun.seen[0], &apipb.ProbeLunRequest{Step: step})
	if err == nil && res.Conflict {
		err = targetError("reservation conflict")
	}
	return err
}

// cacheText describes a LUN's reported write cache and its consequences.
func cacheText(able *apipb.ProbeLunResponse) string {
	switch {
	case able.WriteCache == nil:
		return "the LUN does not report whether it has a volatile write cache (no caching mode page)"
	case *able.WriteCache:
		return "the LUN has a volatile write cache (WCE=1): if the SAN loses its power, writes that were not flushed are lost, " +
			"as with any disk. Quorate flushes its own data and passes on the flushes of VMs"
	}
	return "the LUN reports no volatile write cache (WCE=0): acknowledged writes survive a loss of power"
}
