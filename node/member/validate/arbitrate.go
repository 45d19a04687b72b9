package validate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
)

// arbitrations is the number of rounds in which the nodes contend for a LUN. A different node may win each
// round.
const arbitrations = 5

// witnessType is the reservation of a witness: only its holder may write.
const witnessType = uint32(disk.WriteExclusive)

// longestWay caps the step latency used to delay requests to nearer nodes. A node that responds more slowly
// is busy, not distant.
const longestWay = 100 * time.Millisecond

// verdict is an error for misbehavior of the target. Any other error means that the test could not be
// finished.
type verdict string

func (v verdict) Error() string { return string(v) }

func verdictf(format string, a ...any) error { return verdict(fmt.Sprintf(format, a...)) }

// failCheck completes a check that ended with an error. The check's advice is kept only if the target
// misbehaved. It returns the reason why the cluster cannot use the LUN.
func failCheck(c *apipb.Check, err error, unfit string) string {
	c.Result, c.Text = Failed, oneLine(err)
	if errors.Is(err, errTaken) {
		c.Result = Skipped
		c.Text = errTaken.Error()
		c.Advice = ""
		return "it is in use"
	}
	if _, ok := errors.AsType[verdict](err); ok {
		return unfit
	}
	c.Text = "the test could not be finished: " + c.Text
	c.Advice = "Check that clusterd runs on every node and that all of them reach the SAN, and validate again."
	return "it could not be tested"
}

// checkArbitration makes all nodes reserve a LUN at the same moment, as after a network partition. If two
// nodes could win, both would continue on their own.
func (r *run) checkArbitration(ctx context.Context, t tester) {
	r.begin("having all nodes reserve %s at once", t.lun.name())
	c := &apipb.Check{
		Category: Storage, Name: "Arbitration", Subject: t.lun.name(), Result: Passed,
		Advice: "Do not use this LUN in a cluster: if the network between the nodes fails, two of them could own the same VMs. " +
			"Ask the SAN's vendor for SCSI-3 persistent reservations that all of its controllers share.",
	}
	wins := map[string]int{}
	for range arbitrations {
		winner, err := t.contend(ctx)
		if err = errors.Join(err, t.clean(ctx)); err != nil {
			t.lun.unfit = failCheck(c, err, "its reservations do not decide between nodes")
			r.add(c)
			return
		}
		wins[winner]++
	}
	var won []string
	for _, name := range slices.Sorted(maps.Keys(wins)) {
		won = append(won, fmt.Sprintf("%s %d", name, wins[name]))
	}
	c.Text = fmt.Sprintf("%d times, all nodes reserved the LUN at the same moment: one got it and the others were refused (won by %s). "+
		"Then the others challenged it: one took over, and the preempted nodes could neither write nor reserve. No key is left",
		arbitrations, strings.Join(won, ", "))
	r.add(c)
}

// contend runs one round of arbitration and returns the winner.
func (t tester) contend(ctx context.Context) (winner string, err error) {
	everyone := make([]int, len(t.lun.seen))
	for i := range everyone {
		everyone[i] = i
	}
	step := func(name string, victim uint64) func(int) *apipb.ProbeLunRequest {
		return func(i int) *apipb.ProbeLunRequest {
			return &apipb.ProbeLunRequest{Step: name, Key: t.key(i), Victim: victim, Type: witnessType}
		}
	}
	refused, err := t.atOnce(ctx, everyone, step("register", 0))
	if err == nil && len(refused) > 0 {
		err = verdictf("%s cannot register", t.list(refused))
	}
	if err != nil {
		return "", err
	}
	holder, err := t.race(ctx, everyone, step("reserve", 0), "reserved the LUN")
	if err == nil {
		err = t.verifyHolder(ctx, everyone, holder)
	}
	if err != nil {
		return "", err
	}
	winner = t.lun.seen[holder].Name
	next, err := t.race(ctx, without(everyone, holder), step("preempt", t.key(holder)), "took the LUN over from "+winner)
	if err != nil {
		return "", err
	}
	rest := without(everyone, next)
	for _, i := range without(rest, holder) { // the challengers that lost
		if res, err := t.step(ctx, t.lun.seen[next], step("preempt", t.key(i))(next)); err != nil {
			return "", err
		} else if res.Conflict {
			return "", verdictf("%s holds the LUN, but cannot preempt %s", t.lun.seen[next].Name, t.lun.seen[i].Name)
		}
	}
	if err := t.verifyHolder(ctx, everyone, next); err != nil {
		return "", err
	}
	refused, err = t.atOnce(ctx, rest, step("reserve", 0))
	if err == nil && len(refused) < len(rest) {
		err = verdictf("%s was preempted by %s, but can still reserve the LUN", t.list(subtract(rest, refused)), t.lun.seen[next].Name)
	}
	return winner, err
}

// atOnce runs a step on several nodes so that the commands reach the target simultaneously. Requests to
// nearer nodes are delayed by half the difference between their last round trip and the slowest one. It
// returns the nodes that got a reservation conflict.
func (t tester) atOnce(ctx context.Context, nodes []int, q func(int) *apipb.ProbeLunRequest) (refused []int, err error) {
	var far time.Duration
	for _, i := range nodes {
		far = max(far, min(t.took[i], longestWay))
	}
	results, faults := make([]*apipb.ProbeLunResponse, len(nodes)), make([]error, len(nodes))
	start := make(chan struct{})
	var wg sync.WaitGroup
	for at, i := range nodes {
		wg.Go(func() {
			<-start
			time.Sleep((far - t.took[i]) / 2)
			began := time.Now()
			results[at], faults[at] = t.step(ctx, t.lun.seen[i], q(i))
			t.took[i] = time.Since(began)
		})
	}
	close(start)
	wg.Wait()
	for at, i := range nodes {
		if faults[at] == nil && results[at].Conflict {
			refused = append(refused, i)
		}
	}
	return refused, errors.Join(faults...)
}

// race runs a step on several nodes at once, of which exactly one may succeed, and returns the winner.
func (t tester) race(ctx context.Context, nodes []int, q func(int) *apipb.ProbeLunRequest, what string) (int, error) {
	refused, err := t.atOnce(ctx, nodes, q)
	if err != nil {
		return 0, err
	}
	switch won := subtract(nodes, refused); len(won) {
	case 0:
		return 0, verdictf("of %s, nobody %s", t.list(nodes), what)
	case 1:
		return won[0], nil
	default:
		return 0, verdictf("%s all %s at the same moment", t.list(won), what)
	}
}

// verifyHolder checks that every node sees the same holder, and that only the holder can write.
func (t tester) verifyHolder(ctx context.Context, nodes []int, holder int) error {
	name := t.lun.seen[holder].Name
	for _, i := range nodes {
		res, err := t.step(ctx, t.lun.seen[i], &apipb.ProbeLunRequest{Step: "read-keys"})
		if err != nil {
			return err
		}
		if res.Holder != t.key(holder) || res.Type != witnessType {
			return verdictf("%s has the LUN, but %s sees the holder 0x%016x and the type %d, not 0x%016x and %d",
				name, t.lun.seen[i].Name, res.Holder, res.Type, t.key(holder), witnessType)
		}
	}
	refused, err := t.atOnce(ctx, nodes, func(int) *apipb.ProbeLunRequest { return &apipb.ProbeLunRequest{Step: "write"} })
	switch others := subtract(without(nodes, holder), refused); {
	case err != nil:
		return err
	case slices.Contains(refused, holder):
		return verdictf("%s has the LUN, but cannot write", name)
	case len(others) > 0:
		return verdictf("%s has the LUN, but %s can still write", name, t.list(others))
	}
	return nil
}

// list returns the names of the nodes with the given indexes.
func (t tester) list(nodes []int) string {
	var names []string
	for _, i := range nodes {
		names = append(names, t.lun.seen[i].Name)
	}
	return strings.Join(names, ", ")
}

func without(nodes []int, node int) []int { return subtract(nodes, []int{node}) }

func subtract(nodes, less []int) []int {
	return slices.DeleteFunc(slices.Clone(nodes), func(i int) bool { return slices.Contains(less, i) })
}
