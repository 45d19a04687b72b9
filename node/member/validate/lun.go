package validate

import (
	"context"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/host/disk/san"
)

const (
	// slowReads is the p99 of single reads above which a LUN is too slow for the profile `normal`.
	slowReads = 20 * time.Millisecond
	// lunTimeout limits the test of one LUN.
	lunTimeout = 2 * time.Minute
	// cleanTimeout limits one node's attempt to clear the keys, which runs even after the context is done. If
	// that node hangs, the next node tries.
	cleanTimeout = 10 * time.Second
)

// tester runs the steps of one LUN's test on the nodes that see the LUN.
type tester struct {
	lun     *lun
	session string
	// took holds each node's latency in the last step that ran on all nodes at once.
	took []time.Duration
}

// step runs one step on a node. An error comes from the call or from the target.
func (t tester) step(ctx context.Context, n *node, q *apipb.ProbeLunRequest) (*apipb.ProbeLunResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	q.Url, q.Session = n.luns[t.lun.id].Url, t.session
	res, err := n.Node.ProbeLun(ctx, q)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s, %s: %w", n.Name, q.Step, err)
	case res.Error != "":
		return nil, fmt.Errorf("%s, %s: %w", n.Name, q.Step, targetError(res.Error))
	}
	return res, nil
}

// targetError is an error that a node got from the target or from the path to it.
type targetError string

func (a targetError) Error() string { return string(a) }

// tester returns the tester for a LUN in this run.
func (r *run) tester(l *lun) tester {
	h := fnv.New32a()
	_, _ = h.Write([]byte(l.id)) // never fails
	return tester{l, fmt.Sprintf("%s-%08x", r.opt.Session, h.Sum32()), make([]time.Duration, len(l.seen))}
}

// key is the key that a node registers in this run.
func (t tester) key(n int) uint64 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(t.session)) // never fails
	return san.ProbeKeys | uint64(h.Sum32()&0xffff)<<16 | uint64(n+1)
}

// leftOut is appended to the reason why a LUN is not written to.
const leftOut = ". Left out: reservations, arbitration, failover, flushes and writes under load"

// testLUN tests one LUN on the nodes that see it, and sets unfit if the LUN is not suitable.
func (r *run) testLUN(ctx context.Context, l *lun) {
	r.begin("testing %s", l.name())
	ctx, cancel := context.WithTimeout(ctx, lunTimeout)
	defer cancel()
	t := r.tester(l)
	defer t.close(ctx)
	if !r.removeLeftovers(ctx, t) {
		return
	}
	r.checkLatency(ctx, t)
	able := r.checkAbilities(ctx, t)
	l.able = able
	r.checkResets(l, able)
	r.checkSessions(ctx, t)
	c := &apipb.Check{Category: Storage, Name: "Reservations", Subject: l.name(), Result: Skipped}
	switch use := r.usedAs(l.id); {
	case use != "" && able != nil && able.Reservations:
		c.Text = fmt.Sprintf("the cluster uses the LUN as %s, so it was only read: %s. Tests that write or change reservations would disturb "+
			"the cluster"+leftOut, use, registered(able))
		l.unfit = "the cluster uses it"
		r.checkAgreement(ctx, t, use)
	case l.one.Holds != "":
		c.Text = fmt.Sprintf("the LUN is or was in use: it contains %s"+leftOut, l.one.Holds)
		c.Advice = "If you do not need this data, empty the LUN, or give it to the cluster with --force."
		l.unfit = "it contains " + l.one.Holds
	case able == nil:
		c.Text = "the target does not report its abilities"
		l.unfit = "it could not be tested"
	case !able.Reservations:
		c.Text = "the target does not support persistent reservations"
		l.unfit = "it does not support persistent reservations"
	case foreignKey(able.Keys) != 0:
		c.Text = fmt.Sprintf("the LUN is in use: key 0x%016x is registered there"+leftOut, foreignKey(able.Keys))
		c.Advice = "It belongs to another cluster. If that cluster no longer exists, take the LUN with --force."
		l.unfit = "a foreign key is registered there"
	case len(l.seen) < 2:
		c.Text = "the tests of reservations, arbitration and failover need two nodes that see the LUN"
	default:
		r.checkReservations(ctx, t)
		return
	}
	r.add(c)
}

// usedAs returns what the cluster uses a LUN for, or "" if the LUN is unused.
func (r *run) usedAs(id string) string {
	for _, n := range r.nodes {
		if use := n.desc.GetDisks()[id]; use != "" {
			return use
		}
	}
	return ""
}

func registered(able *apipb.ProbeLunResponse) string {
	switch n := len(able.Keys); n {
	case 0:
		return "no node is registered there"
	case 1:
		return "one node is registered there"
	default:
		return fmt.Sprintf("%d nodes are registered there", n)
	}
}

// foreignKey returns a key that does not come from a test, or 0.
func foreignKey(keys []uint64) uint64 {
	i := slices.IndexFunc(keys, func(k uint64) bool { return k>>32 != san.ProbeKeys>>32 })
	if i < 0 {
		return 0
	}
	return keys[i]
}

// checkLatency reads from every node, one after the other.
func (r *run) checkLatency(ctx context.Context, t tester) {
	c := &apipb.Check{
		Category: Storage, Name: "Latency", Subject: t.lun.name(),
		Advice: r.withProfileAdvice("Writes to the witness must finish within the election timeout. " +
			"Check the storage network and the load of the SAN."),
	}
	var fine, slow, faults []string
	for _, n := range t.lun.seen {
		res, err := t.step(ctx, n, &apipb.ProbeLunRequest{Step: "latency"})
		if err == nil && len(res.LatencyUs) == 0 {
			err = fmt.Errorf("%s could not read anything", n.Name)
		}
		if err != nil {
			faults = append(faults, oneLine(err))
			continue
		}
		p50, p99 := percentile(res.LatencyUs, 50), percentile(res.LatencyUs, 99)
		text := fmt.Sprintf("%s reads a block in %v (p50), %v (p99)", n.Name, p50, p99)
		fine = append(fine, text)
		if p99 > r.latencyLimit(slowReads) {
			slow = append(slow, text)
		}
	}
	c.Result, c.Text = grade(Warning, slow, strings.Join(fine, "; "))
	if len(faults) > 0 {
		c.Result, c.Text = Failed, "the LUN cannot be read: "+strings.Join(faults, "; ")
		c.Advice = "Check that every node reaches the SAN, and look for errors in the SAN's log."
		t.lun.unfit = "it cannot be read on every node"
	}
	r.add(c)
}

// percentile returns a percentile of sorted microseconds, by nearest rank.
func percentile(sorted []int64, p int) time.Duration {
	rank := (len(sorted)*p + 99) / 100
	return time.Duration(sorted[max(rank, 1)-1]) * time.Microsecond
}

// checkAbilities queries the target's capabilities and reports missing ones. It returns nil if no node got a
// response.
func (r *run) checkAbilities(ctx context.Context, t tester) *apipb.ProbeLunResponse {
	c := &apipb.Check{Category: Storage, Name: "Abilities", Subject: t.lun.name(), Result: Passed}
	defer r.add(c)
	var able *apipb.ProbeLunResponse
	var faults []string
	for _, n := range t.lun.seen {
		var err error
		if able, err = t.step(ctx, n, &apipb.ProbeLunRequest{Step: "capabilities"}); err == nil && able.Conflict {
			// An older clusterd treats the reservation conflict of MODE SENSE as the whole answer.
			// The registered keys are returned to every node (SPC-4 5.13).
			if able, err = t.step(ctx, n, &apipb.ProbeLunRequest{Step: "read-keys"}); err == nil {
				able.Reservations, able.Conflict = true, true
			}
		}
		if err == nil {
			break
		}
		faults = append(faults, oneLine(err))
	}
	switch {
	case able == nil:
		c.Result, c.Text = Failed, "the target did not report what it supports: "+strings.Join(faults, "; ")
		c.Advice = "Check that every node reaches the SAN, and look for errors in the SAN's log."
	case !able.Reservations:
		c.Result, c.Text = Failed, "the target does not support persistent reservations (SPC-3), so a failed node cannot be kept from writing"
		c.Advice = "Use a SAN with SCSI-3 persistent reservations, or enable them for this LUN."
	case able.Conflict:
		c.Text = "the target supports persistent reservations; its other features are unknown, because another node holds a reservation"
	case !able.Persist:
		c.Result = Warning
		c.Text = "the target loses reservations when it restarts (no APTPL)" + abort(able)
		c.Advice = "After a restart of the SAN, nodes stop writing until they have registered again. " +
			"Until then only its lease keeps a fenced node from writing. For important data, use a SAN that keeps reservations."
	default:
		c.Text = "reservations survive a restart of the target" + abort(able)
	}
	return able
}

// checkResets checks whether a reset, which is part of every fence, aborts other nodes' commands with a
// status or silently (TAS in the control mode page, SPC-4 7.5.8).
func (r *run) checkResets(l *lun, able *apipb.ProbeLunResponse) {
	if able == nil || !able.Reservations {
		return
	}
	c := &apipb.Check{
		Category: Storage, Name: "Resets", Subject: l.name(), Result: Passed, Text: "a reset answers the commands of other nodes (TAS=1)",
		Advice: "Set TAS to 1 for the LUN if the SAN allows it; Linux's own target calls it `emulate_tas`.",
	}
	switch {
	case able.TaskAborted == nil:
		c.Result, c.Advice = Skipped, ""
		c.Text = "unknown while the LUN is reserved: whether a reset answers the commands of other nodes"
	case !*able.TaskAborted:
		c.Result, c.Text = Warning, "a reset may drop the commands of other nodes without an answer (TAS=0): "+
			"when a node is fenced, VMs on the other nodes can pause for one or two seconds"
	}
	r.add(c)
}

func abort(able *apipb.ProbeLunResponse) string {
	if able.PreemptAbort {
		return "; PREEMPT AND ABORT is supported"
	}
	return "; PREEMPT AND ABORT is not supported and not needed: a fence resets the LUN instead"
}
