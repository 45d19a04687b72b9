package validate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"quorate/cluster/api/apipb"
	"quorate/host/disk"
)

// Reservations tests the LUN with the given identity before a cluster depends on it: its reservations must
// keep nodes from writing. The LUN must be empty. The error describes the defect.
func Reservations(ctx context.Context, members []Member, session, id string) error {
	r := &run{opt: Options{Session: session}, report: &apipb.Report{}, update: func(*apipb.ValidateUpdate) {}}
	for _, m := range members {
		r.nodes = append(r.nodes, &node{Member: m, luns: map[string]*apipb.Lun{}, twins: map[string]*apipb.Lun{}})
	}
	faults := r.listLUNs(ctx)
	for _, l := range r.gather() {
		if l.id != id {
			continue
		}
		r.testLUN(ctx, l)
		if l.unfit == "" {
			return nil
		}
		var why []string
		for _, c := range r.report.Checks {
			if c.Result != Passed && c.Result != Warning {
				why = append(why, c.Text)
			}
		}
		return fmt.Errorf("%s: %s", l.unfit, strings.Join(why, "; "))
	}
	for n, f := range faults {
		return fmt.Errorf("%s does not list it: %s", n.Name, strings.Join(f, "; "))
	}
	return errors.New("no node sees it")
}

// checkReservations simulates a fence between each node and the next one, and between the last and
// the first, so that each node fences once and is fenced once.
func (r *run) checkReservations(ctx context.Context, t tester) {
	c := &apipb.Check{
		Category: Storage, Name: "Reservations", Subject: t.lun.name(),
		Advice: "Do not use this LUN in a cluster: a failed node could still write to it. Ask the SAN's vendor for working SCSI-3 persistent " +
			"reservations.",
	}
	var faults, loose []string
	seen := t.lun.seen
	for i, a := range seen {
		b := (i + 1) % len(seen)
		d := duel{t, a, seen[b], t.key(i), t.key(b)}
		if err := d.play(ctx); err != nil {
			faults = append(faults, fmt.Sprintf("%s against %s: %s", a.Name, seen[b].Name, oneLine(err)))
		} else if i == 0 {
			loose = d.loose(ctx)
		}
		if err := t.clean(ctx); errors.Is(err, errTaken) {
			t.lun.unfit = failCheck(c, err, "")
			r.add(c)
			return
		} else if err != nil {
			faults = append(faults, oneLine(err))
			break // the next pair would find these keys
		}
	}
	c.Result, c.Text = grade(Failed, faults,
		"nodes that are not registered or were preempted cannot write; tested between each node and the next one")
	if len(faults) > 0 {
		t.lun.unfit = "its reservations do not keep nodes from writing"
	}
	r.add(c)
	if len(faults) > 0 {
		return
	}
	c = &apipb.Check{
		Category: Storage, Name: "Strictness", Subject: t.lun.name(),
		Advice: "No action is needed: the cluster does not depend on this. Other software on this SAN may.",
	}
	c.Result, c.Text = grade(Warning, loose, "a RESERVE with a wrong key is refused")
	r.add(c)
}

// duel is a simulated fence between two nodes.
type duel struct {
	tester
	a, b       *node
	keyA, keyB uint64
}

const allRegistrants = uint32(disk.WriteExclusiveRegistrantsOnly)

// play returns the first deviation from the expected result.
func (d duel) play(ctx context.Context) error {
	type act struct {
		node    *node
		request *apipb.ProbeLunRequest
		refused bool   // must end in a reservation conflict
		wrong   string // error text if the result differs
	}
	write := func() *apipb.ProbeLunRequest { return &apipb.ProbeLunRequest{Step: "write"} }
	for _, s := range []act{
		{d.a, &apipb.ProbeLunRequest{Step: "register", Key: d.keyA}, false, "a node cannot register"},
		{d.a, &apipb.ProbeLunRequest{Step: "reserve", Key: d.keyA, Type: allRegistrants}, false, "a node cannot reserve"},
		{d.a, write(), false, "the holder of the reservation cannot write"},
		{d.b, write(), true, "a node that is not registered can write"},
		{d.b, &apipb.ProbeLunRequest{Step: "register", Key: d.keyB}, false, "a second node cannot register"},
		{d.b, write(), false, "a registered node cannot write"},
		{
			d.a, &apipb.ProbeLunRequest{Step: "preempt", Key: d.keyA, Victim: d.keyB, Type: allRegistrants}, false,
			"a node cannot preempt another one",
		},
		{d.b, write(), true, "a node that was preempted can still write"},
		{d.a, write(), false, "the node that preempted cannot write"},
	} {
		res, err := d.step(ctx, s.node, s.request)
		if err != nil {
			return err
		}
		if res.Conflict != s.refused {
			return fmt.Errorf("%s, %s: %s", s.node.Name, s.request.Step, s.wrong)
		}
	}
	res, err := d.step(ctx, d.a, &apipb.ProbeLunRequest{Step: "read-keys"})
	if err != nil {
		return err
	}
	if len(res.Keys) != 1 || res.Keys[0] != d.keyA || res.Type != allRegistrants {
		return fmt.Errorf("after the preempt the LUN has keys %x and type %d, instead of %x and %d", res.Keys, res.Type, d.keyA, allRegistrants)
	}
	return nil
}

// loose lists the commands that the target accepts although it should reject them.
func (d duel) loose(ctx context.Context) []string {
	res, err := d.step(ctx, d.a, &apipb.ProbeLunRequest{Step: "reserve", Key: d.keyA ^ 0xff00, Type: allRegistrants})
	switch {
	case err != nil:
		return []string{"a RESERVE with a wrong key could not be tested: " + oneLine(err)}
	case !res.Conflict:
		return []string{"the target accepts a RESERVE with a wrong key"}
	}
	return nil
}

// errTaken means that another cluster started using a LUN during the test.
var errTaken = errors.New("the LUN was taken into use during the test")

// cleaner is added to the keys with which nodes clean up. A target may keep the registration of a lost
// session under the node's test key, so the cleanup key must differ from it.
const cleaner = 0x8000

// clean removes every key of a test from the LUN, with whichever node can do it, even after ctx has ended.
func (t tester) clean(ctx context.Context) error {
	var faults []string
	for i, n := range t.lun.seen {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
		err := t.removeKeys(ctx, n, t.key(i)|cleaner)
		cancel()
		if err == nil || errors.Is(err, errTaken) {
			return err
		}
		faults = append(faults, oneLine(err))
	}
	return fmt.Errorf("keys of this test may be left on the LUN (run the validation again, or clear them on the SAN): %s",
		strings.Join(faults, "; "))
}

// removeKeys preempts each test key and then unregisters the node's own key, which releases its reservation
// (SPC-4 5.13.11.2). A CLEAR would also remove the key of a cluster that is taking the LUN at this moment.
func (t tester) removeKeys(ctx context.Context, n *node, own uint64) error {
	have, err := t.step(ctx, n, &apipb.ProbeLunRequest{Step: "read-keys"})
	switch {
	case err != nil:
		return err
	case foreignKey(have.Keys) != 0:
		return errTaken
	case len(have.Keys) == 0 && have.Type == 0:
		return nil
	}
	steps := []*apipb.ProbeLunRequest{{Step: "register", Key: own}}
	slices.Sort(have.Keys)
	for _, k := range slices.Compact(have.Keys) {
		if k != own {
			steps = append(steps, &apipb.ProbeLunRequest{Step: "preempt", Key: own, Victim: k, Type: cmp.Or(have.Type, allRegistrants)})
		}
	}
	for _, q := range append(steps, &apipb.ProbeLunRequest{Step: "register"}) {
		// A conflict on preempt means that the key is gone: its node unregistered it.
		if res, err := t.step(ctx, n, q); err != nil || res.Conflict && q.Victim == 0 {
			return cmp.Or(err, fmt.Errorf("%s, %s: reservation conflict", n.Name, q.Step))
		}
	}
	have, err = t.step(ctx, n, &apipb.ProbeLunRequest{Step: "read-keys"})
	if err == nil && foreignKey(have.Keys) != 0 {
		return errTaken
	}
	if err == nil && (len(have.Keys) > 0 || have.Type != 0) {
		err = fmt.Errorf("%s, preempt: keys %x and type %d remain", n.Name, have.Keys, have.Type)
	}
	return err
}

// close ends the sessions of the test, each of which removes its key.
func (t tester) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range t.lun.seen {
		wg.Go(func() { _, _ = t.step(ctx, n, &apipb.ProbeLunRequest{Step: "close"}) }) // the session also times out by itself
	}
	wg.Wait()
}
