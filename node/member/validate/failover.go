package validate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
)

// slowTakeover is the LUN takeover time above which a failover is noticeably longer. A failover concurrently
// waits for the node's lease, which takes 3 s with the profile `normal`.
const slowTakeover = 3 * time.Second

// takeover records one node taking a LUN over from another.
type takeover struct {
	from, to string
	took     time.Duration
}

func (o takeover) String() string {
	return fmt.Sprintf("%s from %s in %v", o.to, o.from, o.took.Round(time.Millisecond))
}

// checkFailover makes every node take a LUN over from the previous node, with the same fence that the cluster
// uses. On an empty LUN, each owner also writes data that the next owner must read.
func (r *run) checkFailover(ctx context.Context, t tester) {
	r.begin("taking %s over from node to node", t.lun.name())
	c := &apipb.Check{
		Category: Storage, Name: "Failover", Subject: t.lun.name(), Result: Passed,
		Advice: "Do not use this LUN in a cluster: after a node failure, its VMs would not start elsewhere, or would start with stale data. " +
			"Look for errors in the SAN's log, and ask its vendor for working SCSI-3 persistent reservations and LOGICAL UNIT RESET.",
	}
	defer r.add(c)
	done, spared, err := r.takeOver(ctx, t)
	if err != nil {
		t.lun.unfit = failCheck(c, err, "it cannot be taken over")
		return
	}
	t.lun.taken, t.lun.took = true, done[0].took
	var all []string
	for _, o := range done[:min(len(done), 8)] {
		all = append(all, o.String())
	}
	c.Text = "every node took the LUN over: " + strings.Join(all, ", ")
	if len(done) > len(all) {
		c.Text += fmt.Sprintf(", and %d others faster", len(done)-len(all))
	}
	c.Text += ". Each former owner could no longer write"
	if spared {
		c.Text += ". The end of the LUN is not empty, so no test data was written there"
	} else {
		c.Text += ", and each new one read what the former had written"
	}
	if done[0].took > slowTakeover {
		c.Result = Warning
		c.Advice = "Check the load of the SAN and the storage network: after a node failure, its VMs wait for this takeover."
	}
}

// takeOver passes a LUN to every node in turn and then restores it. It returns the takeovers, slowest first.
// spared reports that the end of the LUN holds data, so no test data was written.
func (r *run) takeOver(ctx context.Context, t tester) (done []takeover, spared bool, err error) {
	f := failover{tester: t, run: r, how: "fence"}
	if r.joined() {
		f.how = "preempt" // a LUN reset could slow down other LUNs of the same SAN
	}
	done, err = f.round(ctx)
	err = errors.Join(err, t.clean(ctx)) // clear the keys first: without a reservation, any node can remove the test data
	if !f.spared {
		err = errors.Join(err, f.unmark(ctx))
	}
	slices.SortStableFunc(done, func(a, b takeover) int { return cmp.Compare(b.took, a.took) })
	return done, f.spared, err
}

// failover is the state of a failover test.
type failover struct {
	tester
	run    *run
	how    string // the step that removes the former owner
	spared bool   // the end of the LUN has data
}

// round takes the LUN to every node and back to the first.
func (f *failover) round(ctx context.Context) (done []takeover, err error) {
	seen := f.lun.seen
	for _, s := range []string{"register", "reserve"} {
		if err := f.must(ctx, 0, &apipb.ProbeLunRequest{Step: s, Key: f.key(0), Type: allRegistrants}); err != nil {
			return nil, err
		}
	}
	if err := f.mark(ctx, 0); err != nil {
		return nil, err
	}
	for from := range seen {
		to := (from + 1) % len(seen)
		began := f.run.opt.Now()
		if err := f.take(ctx, from, to); err != nil {
			return nil, err
		}
		done = append(done, takeover{seen[from].Name, seen[to].Name, f.run.opt.Now().Sub(began)})
		res, err := f.step(ctx, seen[from], &apipb.ProbeLunRequest{Step: "write"})
		if err != nil {
			return nil, err
		}
		if !res.Conflict {
			return nil, verdictf("%s took the LUN over, but %s can still write", seen[to].Name, seen[from].Name)
		}
	}
	return done, nil
}

// take makes a node the owner: from then on, it reads and writes.
func (f *failover) take(ctx context.Context, from, to int) error {
	if err := f.must(ctx, to, &apipb.ProbeLunRequest{Step: "register", Key: f.key(to)}); err != nil {
		return err
	}
	steps := []*apipb.ProbeLunRequest{
		{Step: f.how, Key: f.key(to), Victim: f.key(from), Type: allRegistrants}, {Step: "check", Victim: f.key(from)},
	}
	if f.spared {
		steps[1] = &apipb.ProbeLunRequest{Step: "write"}
	}
	for _, q := range steps {
		err := f.must(ctx, to, q)
		if answer := targetError(""); errors.As(err, &answer) {
			return verdictf("the takeover from %s fails: %s", f.lun.seen[from].Name, oneLine(err))
		}
		if err != nil {
			return err
		}
	}
	return f.mark(ctx, to)
}

// mark makes a node write test data for the next owner to read, unless the block holds user data.
func (f *failover) mark(ctx context.Context, i int) error {
	if f.spared {
		return nil
	}
	n := f.lun.seen[i]
	res, err := f.step(ctx, n, &apipb.ProbeLunRequest{Step: "mark", Key: f.key(i)})
	if err != nil {
		return err
	}
	if res.Conflict {
		return verdictf("%s has the LUN, but cannot write", n.Name)
	}
	f.spared = res.Spared
	return nil
}

// must runs a step on a node and treats a reservation conflict as an error.
func (f *failover) must(ctx context.Context, i int, q *apipb.ProbeLunRequest) error {
	res, err := f.step(ctx, f.lun.seen[i], q)
	if err == nil && res.Conflict {
		err = verdictf("%s, %s: reservation conflict", f.lun.seen[i].Name, q.Step)
	}
	return err
}

// unmark empties the last block again, with whichever node can write there.
func (f *failover) unmark(ctx context.Context) error {
	var faults []string
	for i, n := range f.lun.seen {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
		res, err := f.step(ctx, n, &apipb.ProbeLunRequest{Step: "unmark", Key: f.key(i)})
		cancel()
		if err == nil && !res.Conflict {
			return nil
		}
		if err != nil {
			faults = append(faults, oneLine(err))
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer cancel()
	if have := f.keys(ctx); foreignKey(have.GetKeys()) != 0 {
		return errTaken
	}
	return fmt.Errorf("test data may be left in the last block of the LUN, which the next validation removes: %s", strings.Join(faults, "; "))
}

// joined reports whether the nodes are in a cluster, whose VMs may use other LUNs of the same SAN.
func (r *run) joined() bool {
	return slices.ContainsFunc(r.nodes, func(n *node) bool { return n.desc.GetJoined() })
}
