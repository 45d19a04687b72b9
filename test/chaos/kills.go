package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"quorate/test/lab"
)

// process is the lifetime of a VM's QEMU, as far as polls show it.
type process struct {
	vm, node string
	pid      int
	// first and last are the polls that saw it, and gone is the next one.
	first, last, gone instant
	// ranGuest is true once its guest has reported something. The target of a failed migration never does.
	ranGuest bool
}

// nodeLoss is a power cut, or the cluster's declaration that a node is dead.
type nodeLoss struct {
	node string
	at   instant
}

// killWatch records the processes of VMs. The history's mutex guards it.
type killWatch struct {
	living, ended    []*process
	powerCuts        []nodeLoss
	judged, needless int
}

// notePoll records the processes that exist at an instant.
func (w *killWatch) notePoll(all []lab.VMProcess, now instant) {
	var living []*process
	for _, seen := range all {
		p := &process{vm: vmID(seen.Name), node: seen.Node, pid: seen.PID, first: now}
		if i := slices.IndexFunc(w.living, func(known *process) bool { return known.pid == seen.PID }); i >= 0 {
			p = w.living[i]
		}
		p.last, living = now, append(living, p)
	}
	for _, p := range w.living {
		if p.last != now {
			p.gone, w.ended = now, append(w.ended, p)
		}
	}
	w.living = living
}

// reportLag is how much later than it was printed a guest's report may be read.
const reportLag = instant(500 * time.Millisecond)

func (w *killWatch) noteReport(vm, node string, now instant) {
	for _, p := range w.living {
		p.ranGuest = p.ranGuest || p.vm == vmID(vm) && p.node == node && p.first+reportLag < now
	}
}

// judge returns the processes that have ended without a reason.
func (w *killWatch) judge(commands []*command, deaths []nodeLoss) (needless []*process) {
	losses, all := slices.Concat(w.powerCuts, deaths), slices.Concat(w.living, w.ended)
	for _, p := range w.ended {
		// A node that kills its VMs is declared dead too, but afterwards.
		lostNode := func(l nodeLoss) bool { return l.node == p.node && p.first-reportLag <= l.at && l.at <= p.gone }
		tookOver := func(q *process) bool {
			return q != p && q.vm == p.vm && q.node != p.node && q.first <= p.last && q.last >= p.gone
		}
		if p.ranGuest && !slices.ContainsFunc(losses, lostNode) && !slices.ContainsFunc(all, tookOver) &&
			!slices.ContainsFunc(commands, p.endedOnRequest) {
			needless = append(needless, p)
		}
	}
	w.judged += len(w.ended)
	w.needless += len(needless)
	w.ended, w.powerCuts = nil, nil
	return needless
}

// endingCommands are the commands that may end the process of a VM.
var endingCommands = []string{
	"vm stop", "vm shutdown", "vm save", "vm restart", "vm delete", "live-migrate", "quick-migrate", "checkpoint revert", "backup restore",
	"trash restore", "task cancel", "cluster shutdown", "node drain", "node resume",
}

// exitLag is how long a process may outlive the command that has ended it.
const exitLag = instant(3 * time.Second)

func (p *process) endedOnRequest(c *command) bool {
	isCommand := func(prefix string) bool { return strings.HasPrefix(c.text, prefix) }
	if c.outcome == refused || c.vm != p.vm && c.vm != allVMs || c.begin > p.gone || !slices.ContainsFunc(endingCommands, isCommand) {
		return false
	}
	returnsEarly := strings.Contains(c.text, "--no-wait") || isCommand("task cancel") || isCommand("node resume")
	return returnsEarly || p.last-exitLag <= c.until()
}

// followProcesses reads the guests' reports, and records which processes the cluster's VMs have.
func (r *run) followProcesses() {
	h := r.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if all, err := r.rig.Lab.VMProcesses(); err == nil { // it may fail while a node loses power
		h.kills.notePoll(slices.DeleteFunc(all, func(p lab.VMProcess) bool { return p.Node == h.standby }), h.nowLocked())
	}
}

// beginKillWatch forgets the processes that the checks and the teams have ended, whose commands are not in the history.
func (r *run) beginKillWatch() {
	r.followProcesses()
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	r.history.kills.ended = nil
}

// losesPower records a power cut before it happens.
func (h *history) losesPower(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.kills.powerCuts = append(h.kills.powerCuts, nodeLoss{node, h.nowLocked()})
}

// checkKills requires a reason for each process that has ended since beginKillWatch.
func (r *run) checkKills(ctx context.Context) error {
	r.followProcesses()
	res := r.rig.Ctl(ctx, "s1", "events", "--since", "1h", "-o", "json")
	errs := []error{res.Err()}
	var deaths []nodeLoss
	for line := range strings.Lines(res.Stdout) {
		var e struct {
			Kind, Subject string
			AtMS          int64 `json:"at_ms"`
		}
		errs = append(errs, json.Unmarshal([]byte(line), &e))
		if e.Kind == "node-down" {
			deaths = append(deaths, nodeLoss{e.Subject, instant(e.AtMS * int64(time.Millisecond))})
		}
	}
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, p := range r.history.kills.judge(r.history.commands, deaths) {
		errs = append(errs, fmt.Errorf("the process of %s on %s ended at %v without a fence, a power cut or a request", p.vm, p.node, p.gone))
	}
	return errors.Join(errs...)
}

// outages are the faults after which the cluster has no reason to fence a node that runs a VM.
var outages = []string{"switch-off", "cluster-networks-off", "isolate"}

// rideOutOutage injects an outage while no administrator works, so that no command can explain the end of a process.
func (r *run) rideOutOutage(ctx context.Context, random *rand.Rand) error {
	f := pick(random, slices.DeleteFunc(slices.Clone(r.faults), func(f fault) bool { return !slices.Contains(outages, f.name) }))
	if f.name == "" {
		return nil
	}
	vms, err := r.listVMs(ctx)
	if err != nil || len(vms) == 0 {
		return err
	}
	node := pick(random, vms).Owner
	r.beginKillWatch()
	r.count("quiet "+f.name, 0)
	r.logf("fault on %s, without commands: %s", node, f.name)
	repair, err := f.inject(ctx, r.rig, node)
	if err != nil {
		return err
	}
	time.Sleep(f.longest)
	if err := errors.Join(repair(), r.settle(ctx)); err != nil {
		return err
	}
	running := slices.DeleteFunc(vms, func(vm vmInfo) bool { return vm.State != "online" })
	err = r.awaitWrites(ctx, running, r.history.now())
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	for _, p := range r.history.kills.judge(nil, nil) {
		err = errors.Join(err, fmt.Errorf("the process of %s on %s ended at %v, after the fault %s", p.vm, p.node, p.gone, f.name))
	}
	return err
}
