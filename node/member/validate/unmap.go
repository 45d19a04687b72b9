package validate

import (
	"context"
	"errors"

	"quorate/cluster/api/apipb"
)

// checkUnmap tests whether a thinly provisioned LUN refuses an UNMAP from a node whose key was removed. The
// commands name no blocks, so they change nothing. A cluster works without UNMAP, so the check never fails.
func (r *run) checkUnmap(ctx context.Context, t tester) {
	c := &apipb.Check{Category: Storage, Name: "UNMAP", Subject: t.lun.name(), Result: Passed}
	defer r.add(c)
	res, err := t.step(ctx, t.lun.seen[0], &apipb.ProbeLunRequest{Step: "unmap"})
	if err == nil && res.NoUnmap != "" {
		c.Text = "freed space cannot be returned to the SAN, which a LUN with fixed space does not need: " + res.NoUnmap
		return
	}
	if err == nil {
		res, err = duel{t, t.lun.seen[0], t.lun.seen[1], t.key(0), t.key(1)}.unmapAfterPreempt(ctx)
		err = errors.Join(err, t.clean(ctx))
	}
	switch {
	case err != nil:
		c.Result, c.Text = Warning, "UNMAP could not be tested: "+oneLine(err)
		c.Advice = "Look for errors in the SAN's log, and validate again. Only `clusterctl csv unmap` needs this command."
	case res.Conflict:
		c.Text = "the LUN is thinly provisioned, and refuses UNMAP from a node whose key was removed: " +
			"`clusterctl csv unmap` can return freed space to the SAN"
	default:
		c.Result, c.Text = Warning, "the target accepts UNMAP from a node whose key was removed"
		c.Advice = "`clusterctl csv unmap` returns freed space to this SAN only over Quorate's own iSCSI at a single portal. " +
			"For several paths, ask the SAN's vendor for firmware that checks reservations for UNMAP."
	}
}

// unmapAfterPreempt returns the response to an UNMAP of b, after a has removed the key of b.
func (d duel) unmapAfterPreempt(ctx context.Context) (*apipb.ProbeLunResponse, error) {
	for _, s := range []struct {
		node    *node
		request *apipb.ProbeLunRequest
	}{
		{d.a, &apipb.ProbeLunRequest{Step: "register", Key: d.keyA}},
		{d.a, &apipb.ProbeLunRequest{Step: "reserve", Key: d.keyA, Type: allRegistrants}},
		{d.b, &apipb.ProbeLunRequest{Step: "register", Key: d.keyB}},
		{d.b, &apipb.ProbeLunRequest{Step: "unmap"}},
		{d.a, &apipb.ProbeLunRequest{Step: "preempt", Key: d.keyA, Victim: d.keyB, Type: allRegistrants}},
	} {
		res, err := d.step(ctx, s.node, s.request)
		if err != nil {
			return nil, err
		}
		if res.Conflict {
			return nil, verdictf("%s, %s: reservation conflict", s.node.Name, s.request.Step)
		}
	}
	return d.step(ctx, d.b, &apipb.ProbeLunRequest{Step: "unmap"})
}
