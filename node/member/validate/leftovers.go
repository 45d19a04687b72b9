package validate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"quorate/cluster/api/apipb"
)

// stillFor is how long a LUN's reservations must stay unchanged before validation keys are considered
// leftovers. A running validation changes them several times a second.
const stillFor = 2 * time.Second

// removeLeftovers removes keys and reservations left by a validation that was interrupted or lost a node. It
// returns false if the LUN cannot be tested now.
func (r *run) removeLeftovers(ctx context.Context, t tester) bool {
	if r.usedAs(t.lun.id) != "" || t.lun.one.Holds != "" {
		return true
	}
	before := t.keys(ctx)
	if before == nil || len(before.Keys) == 0 || foreignKey(before.Keys) != 0 {
		return true
	}
	select {
	case <-time.After(stillFor):
	case <-ctx.Done():
	}
	c := &apipb.Check{Category: Storage, Name: "Leftovers", Subject: t.lun.name(), Result: Passed}
	defer r.add(c)
	after := t.keys(ctx)
	if after == nil || after.Generation != before.Generation || !slices.Equal(after.Keys, before.Keys) {
		c.Result, c.Text = Skipped, "another validation is testing this LUN now"
		c.Advice = "Validate again when the other validation has ended."
		t.lun.unfit = "another validation is testing it"
		return false
	}
	if err := t.clean(ctx); err != nil {
		c.Result, c.Text = Failed, "keys of a validation that did not end cannot be removed: "+oneLine(err)
		c.Advice = "Clear the persistent reservations of this LUN on the SAN."
		t.lun.unfit = "it has keys of an interrupted validation"
		return false
	}
	c.Text = fmt.Sprintf("keys that a validation had left when it was interrupted were removed: %d", len(before.Keys))
	return true
}

// keys reads the reservations with the first node that can do it, or returns nil.
func (t tester) keys(ctx context.Context) *apipb.ProbeLunResponse {
	for _, n := range t.lun.seen {
		if res, err := t.step(ctx, n, &apipb.ProbeLunRequest{Step: "read-keys"}); err == nil {
			return res
		}
	}
	return nil
}
