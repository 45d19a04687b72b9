package validate

import (
	"context"
	"fmt"
	"slices"

	"quorate/cluster/api/apipb"
)

// readings limits the attempts to read the reservations while they keep changing.
const readings = 3

// checkAgreement replaces the arbitration test on a LUN that the cluster uses. The nodes do not contend for
// the LUN, but all must see the same holder and keys. Otherwise the SAN's controllers do not share
// reservations, and a node that was fenced at one controller could write through another.
func (r *run) checkAgreement(ctx context.Context, t tester, use string) {
	if len(t.lun.seen) < 2 {
		return
	}
	c := &apipb.Check{
		Category: Storage, Name: "Arbitration", Subject: t.lun.name(),
		Advice: "Ask the SAN's vendor for persistent reservations that all controllers share. Until then, let all nodes use one controller: " +
			"a node that was fenced could still write through another.",
	}
	defer r.add(c)
	for range readings {
		faults, steady, err := t.disagree(ctx)
		switch {
		case err != nil:
			c.Result = Skipped
			c.Text = "the reservations are not known: " + oneLine(err)
			c.Advice = ""
			return
		case steady:
			c.Result, c.Text = grade(Failed, faults,
				fmt.Sprintf("the cluster uses the LUN as %s, so the nodes did not contend for it. All of them see the same holder and keys", use))
			return
		}
	}
	c.Result = Skipped
	c.Text = "the reservations changed each time that the nodes read them"
	c.Advice = ""
}

// disagree compares each node's view of the reservations with the first node's. steady is false if they
// changed meanwhile.
func (t tester) disagree(ctx context.Context) (faults []string, steady bool, err error) {
	first := ""
	for _, n := range append(slices.Clone(t.lun.seen), t.lun.seen[0]) {
		res, err := t.step(ctx, n, &apipb.ProbeLunRequest{Step: "read-keys"})
		if err != nil {
			return nil, false, err
		}
		slices.Sort(res.Keys)
		sees := fmt.Sprintf("the holder 0x%016x, type %d and the keys %x", res.Holder, res.Type, res.Keys)
		switch {
		case first == "":
			first = sees
		case n == t.lun.seen[0]:
			steady = sees == first
		case sees != first:
			faults = append(faults, fmt.Sprintf("%s sees %s, but %s sees %s", t.lun.seen[0].Name, first, n.Name, sees))
		}
	}
	return faults, steady, nil
}
