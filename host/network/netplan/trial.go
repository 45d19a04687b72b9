package netplan

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/internal/catalog"
	"quorate/internal/mutant"
)

const (
	// DefaultLimit is for how long failing tests are repeated. A switch with classic STP blocks a port for 30 s after its link returns.
	DefaultLimit = 90 * time.Second
	minLimit     = 10 * time.Second
	maxLimit     = 5 * time.Minute
	// returnTime is how long a node may need to get its lease and its volumes back.
	returnTime = time.Minute
	// spareTime allows for the change itself, and for a round of tests that begins just before the limit.
	spareTime = time.Minute
	// retryPause separates two attempts.
	retryPause = time.Second
)

// CheckLimit validates the time for the tests.
func CheckLimit(limit time.Duration) error {
	if limit < minLimit || limit > maxLimit {
		return catalog.PlanLimitInvalid.With(limit, minLimit, maxLimit).About("limit").Err()
	}
	return nil
}

// UndoAfter returns the time after which a server undoes a trial by itself.
func UndoAfter(limit time.Duration) time.Duration { return limit + returnTime + spareTime }

// Host is the server, or the servers, whose networks a trial changes.
type Host interface {
	// Try applies a plan, or for nil the server's own configuration. A boot undoes that, and so does a timer after UndoAfter(limit).
	Try(ctx context.Context, trial string, plan *Plan, limit time.Duration) error
	// Keep makes the trial permanent in one step. It fails if the trial was undone.
	Keep(ctx context.Context, trial string) error
	// Undo ends a trial, or any for "". It does nothing if there is none.
	Undo(ctx context.Context, trial string) error
}

// Trial is the procedure that changes networks.
type Trial struct {
	ID    string
	Plan  *Plan
	Limit time.Duration
	// Proof is nil for the return to an earlier plan, which the fault that has stopped the new one must not prevent.
	Proof *Proof

	Host Host
	// Probe runs one round on all servers. It returns a report for each, and that of the calling server first.
	Probe func(context.Context, *Proof) []*Report
	// Confirm fails until the cluster accepts the changed node. It is nil without a cluster.
	Confirm func(context.Context) error
	// Now is monotonic. Pause fails if the context ends.
	Now   func() time.Time
	Pause func(context.Context, time.Duration) error
}

// Run returns nil if the plan was kept. Otherwise it was undone, or will be by the host's timer.
func (t Trial) Run(ctx context.Context) error {
	err := t.Host.Try(ctx, t.ID, t.Plan, t.Limit)
	if err == nil && t.Proof != nil && !mutant.On("networks kept without tests") {
		err = t.prove(ctx)
	}
	if err == nil && t.Confirm != nil {
		err = t.repeat(ctx, returnTime, func() (bool, error) { return false, t.Confirm(ctx) })
	}
	if err == nil {
		err = t.Host.Keep(ctx, t.ID)
	}
	if err != nil {
		_ = t.Host.Undo(ctx, t.ID) // the timer repeats it
	}
	return err
}

func (t Trial) prove(ctx context.Context) error {
	round := 0
	return t.repeat(ctx, t.Limit, func() (bool, error) {
		round++
		proof := proto.CloneOf(t.Proof)
		proof.Round = fmt.Sprintf("%s-%d", t.ID, round)
		reports := t.Probe(ctx, proof)
		disturbsAnother := slices.ContainsFunc(reports, func(r *Report) bool { return len(r.Rivals) > 0 })
		return disturbsAnother, judge(proof, reports).Err()
	})
}

func (t Trial) repeat(ctx context.Context, limit time.Duration, attempt func() (isFinal bool, err error)) error {
	began := t.Now()
	for {
		isFinal, err := attempt()
		if err == nil || isFinal || t.Now().Sub(began) >= limit {
			return err
		}
		if err := t.Pause(ctx, retryPause); err != nil {
			return err
		}
	}
}
