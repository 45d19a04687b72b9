package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/test/chaos/rig"
)

// options describe a run.
type options struct {
	seed uint64
	// total is the time after which a round begins only if no replica was started yet, and round the time for which the administrators
	// work in each.
	total, round time.Duration
	// teamTime is the time for which the teams work after each round.
	teamTime      time.Duration
	nodes, admins int
	// standby adds a second site.
	standby bool
	// bin is the directory of the programs; if it is empty, they are built.
	bin string
	// faults are the names of the faults to inject, or "all".
	faults []string
	// without are the names of operations to leave out.
	without []string
	// logs is the directory for the logs.
	logs string
	// progress receives messages about rounds and violations.
	progress func(format string, a ...any)
}

// run is the state of one run.
type run struct {
	options
	rig        *rig.Rig
	history    *history
	operations []*operation    // the operations that the programs support
	has        map[string]bool // by an operation's needs
	faults     []fault         // each operation appears as often as its weight
	logsRead   map[string]int  // by the path of a daemon's log: the bytes that were checked
	keptDisks  sync.Map        // the files of removed disks that may have stayed, as the VM's ID, a slash and the name
	replicated string          // the VM that has a replica in this round, or empty

	mu         sync.Mutex
	commandLog io.Writer
	busy       map[string]int         // by VM: slow operations in progress
	statuses   map[string]map[int]int // by operation and exit status: the number of commands
	reserved   reservation
	violations []violation
}

// play starts a cluster and runs rounds until the time is up or a round finds a violation.
func play(ctx context.Context, o options) (_ []violation, err error) {
	r := &run{options: o, logsRead: map[string]int{}, busy: map[string]int{}, statuses: map[string]map[int]int{}}
	if r.faults, err = chooseFaults(o.faults); err != nil {
		return nil, err
	}
	for _, name := range o.without {
		if !slices.ContainsFunc(operations, func(op *operation) bool { return op.name == name }) {
			return nil, fmt.Errorf("there is no operation %q; see test/chaos/operations.go", name)
		}
	}
	commandLog, err := os.Create(filepath.Join(o.logs, "commands.log"))
	if err != nil {
		return nil, err
	}
	defer commandLog.Close()
	guestLog, err := os.Create(filepath.Join(o.logs, "guests.log"))
	if err != nil {
		return nil, err
	}
	defer guestLog.Close()
	if r.rig, err = rig.Up(ctx, rig.Options{Bin: o.bin, Nodes: o.nodes, Standby: o.standby}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.saveLogs(context.WithoutCancel(ctx)), r.rig.Down()) }()
	r.commandLog = commandLog
	r.history = &history{consoles: r.rig.Consoles(), guestLog: guestLog, disks: newDisks(), captures: map[string]moment{}}
	r.history.standby = r.rig.Standby
	defer r.followGuests()()
	r.history.created(imageVM)
	r.chooseOperations(ctx)
	if err := r.tell(ctx, "backup", "target", "set", rig.Target, "--bandwidth", "4MiB"); err != nil {
		return nil, err
	}
	if err := r.addTeams(ctx); err != nil {
		return nil, err
	}
	began := time.Now()
	for round := uint64(1); len(r.violations) == 0 && ctx.Err() == nil && r.needsRound(ctx, round, time.Since(began)); round++ {
		if r.round > 0 {
			r.playRound(ctx, round)
		}
		if r.teamTime > 0 && len(r.violations) == 0 {
			r.playTeams(ctx, round)
		}
		o.progress("round %d has ended after %v", round, time.Since(began).Round(time.Second))
	}
	if o.total > 0 {
		r.check(ctx, "never-healthy", r.checkVerdictWasTried)
	}
	if len(r.violations) == 0 {
		r.check(ctx, "replica-never-started", r.checkReplicaWasStarted)
	}
	o.progress("%s", r.summary())
	return r.violations, ctx.Err()
}

func (r *run) needsRound(ctx context.Context, round uint64, elapsed time.Duration) bool {
	if round == 1 || elapsed < r.total {
		return true
	}
	return round <= lastReplicaRound && r.checkReplicaWasStarted(ctx) != nil
}

func chooseFaults(names []string) (lots []fault, err error) {
	known := []string{"all"}
	for _, f := range faults {
		known = append(known, f.name)
		if slices.Contains(names, f.name) || slices.Contains(names, "all") {
			lots = append(lots, slices.Repeat([]fault{f}, f.weight)...)
		}
	}
	for _, name := range names {
		if name != "none" && !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no fault %q; there are none, %s", name, strings.Join(known, ", "))
		}
	}
	return lots, nil
}

// supports reports whether the programs have a feature, which the help of a command mentions. Those of this commit are not asked, so
// that a failed call or a reworded help cannot switch a check off.
func (r *run) supports(ctx context.Context, command, mention string) bool {
	return r.bin == "" || strings.Contains(r.rig.Ctl(ctx, "s1", append(strings.Fields(command), "--help")...).Stdout, mention)
}

// chooseOperations omits the operations that the programs do not support.
func (r *run) chooseOperations(ctx context.Context) {
	r.has = map[string]bool{"": true}
	for _, op := range operations {
		if _, asked := r.has[op.needs]; !asked {
			r.has[op.needs] = r.supports(ctx, op.needs, "clusterctl "+op.needs)
		}
		if r.has[op.needs] && !slices.Contains(r.without, op.name) {
			r.operations = append(r.operations, op)
		}
	}
}

// followGuests reads the consoles and lists the VMs' processes until stop is called, so that no log is missed.
func (r *run) followGuests() (stop func()) {
	quit := make(chan struct{})
	var follower sync.WaitGroup
	follower.Go(func() {
		for {
			select {
			case <-quit:
				return
			case <-time.After(100 * time.Millisecond):
				r.followProcesses()
			}
		}
	})
	return func() { close(quit); follower.Wait(); r.history.consoles.Close() }
}

func (r *run) playRound(ctx context.Context, round uint64) {
	r.logf("round %d", round)
	var before, after map[string]facts
	hasReplica := round%2 == 1 // a replicated VM refuses many operations
	if !r.check(ctx, "preparation-fails", func(ctx context.Context) (err error) {
		if err = r.prepare(ctx); err == nil && hasReplica {
			err = r.replicate(ctx)
		}
		if err == nil {
			before, err = r.readFacts(ctx)
		}
		return err
	}) {
		return
	}
	r.beginKillWatch()
	var workers sync.WaitGroup
	until := time.Now().Add(r.round)
	random := func(worker int) *rand.Rand { return rand.New(rand.NewPCG(r.seed, round<<16|uint64(worker))) }
	for i := 1; i <= r.admins; i++ {
		workers.Go(func() {
			(&admin{run: r, ctx: ctx, name: fmt.Sprint("admin", i), random: random(i), leads: i == 1}).work(until)
		})
	}
	workers.Go(func() { r.injectFaults(ctx, random(0), until) })
	workers.Wait()

	r.check(ctx, "stuck", r.settle)
	r.check(ctx, "needless-kill", r.checkKills)
	r.check(ctx, "rename-stays-incomplete", r.repeatRenames)
	r.check(ctx, "cannot-be-added", r.adoptVMs)
	forked := r.history.forked()
	if r.check(ctx, "cannot-be-read", func(ctx context.Context) (err error) { after, err = r.readFacts(ctx); return err }) {
		r.report(r.history.judgeEffects(before, after, forked))
	}
	if forked[vmID(r.replicated)] { // a replicated VM cannot be deleted
		r.check(ctx, "replication-stays", r.endReplication)
	}
	r.check(ctx, "cannot-be-deleted", func(ctx context.Context) error { return r.deleteVMs(ctx, forked) })
	r.check(ctx, "does-not-run", r.startAll)
	if hasReplica && r.replicated == "" { // its VM was deleted
		r.check(ctx, "cannot-be-replicated", r.replicate)
	}
	r.check(ctx, "verdict-untrue", func(ctx context.Context) error { return r.tryVerdict(ctx, random(r.admins+1)) })
	r.check(ctx, "replication-stays", r.endReplication)
	r.check(ctx, "needless-kill", func(ctx context.Context) error { return r.rideOutOutage(ctx, random(r.admins+2)) })
	r.report(r.history.judgeDisks(forked))
	soon := func(check func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error {
			return rig.Eventually(ctx, cleanupLimit, func() error { return check(ctx) })
		}
	}
	r.check(ctx, "processes", soon(r.checkProcesses))
	r.check(ctx, "files", soon(r.checkFiles))
	r.check(ctx, "size-miscounted", soon(r.checkSizes))
	r.check(ctx, "same-identity", r.checkIdentities)
	r.check(ctx, "volume-damaged", r.checkVolumes)
	r.check(ctx, "point-damaged", r.checkPoints)
	r.check(ctx, "crash", r.checkLogs)
}

// keptPoints is the maximum number of restore points per VM at the start of a round.
const keptPoints = 2

// prepare starts a round with the minimum number of VMs. Each has a restore point that is older than its
// disk, and one VM is off.
func (r *run) prepare(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	if err != nil {
		return err
	}
	surplus := map[string]bool{}
	for ; len(vms) > fewestVMs; vms = vms[1:] {
		surplus[vms[0].id()] = true
	}
	errs := []error{r.deleteVMs(ctx, surplus)}
	for len(vms) < fewestVMs {
		name := fmt.Sprint("m", r.history.nextNumber())
		r.history.created(name)
		errs = append(errs, r.rig.AddVM(ctx, name, volumes[len(vms)%2]), r.tell(ctx, "vm", "set", name, "--stop-timeout", stopTimeout))
		vms = append(vms, vmInfo{Name: name})
	}
	var points []pointInfo
	errs = append(errs, r.ask(ctx, &points, "backup", "list"))
	slices.SortFunc(points, func(a, b pointInfo) int { return strings.Compare(b.ID, a.ID) })
	kept := map[string]int{}
	for _, p := range points {
		if slices.ContainsFunc(vms, func(vm vmInfo) bool { return vm.Name == p.Machine }) && kept[p.Machine] < keptPoints {
			kept[p.Machine]++
		} else {
			errs = append(errs, r.tell(ctx, "backup", "remove", p.Machine+"@"+p.ID))
		}
	}
	errs = append(errs, r.backUp(ctx, slices.DeleteFunc(slices.Clone(vms), func(vm vmInfo) bool { return kept[vm.Name] > 0 })))
	return errors.Join(append(errs, r.startAll(ctx), r.tell(ctx, "vm", "stop", vms[0].Name))...)
}

func (r *run) backUp(ctx context.Context, vms []vmInfo) error {
	errs := make([]error, len(vms))
	var backups sync.WaitGroup
	for i, vm := range vms {
		backups.Go(func() {
			c := &command{vm: vm.id(), begin: r.history.now()}
			res := r.rig.Ctl(ctx, "s1", "backup", "run", vm.Name, "-o", "json")
			if c.end, errs[i] = r.history.now(), res.Err(); errs[i] == nil {
				r.recordPoint(c, res)
			}
		})
	}
	backups.Wait()
	return errors.Join(errs...)
}

// deleteVMs deletes the VMs with these IDs, also those that are only a directory.
func (r *run) deleteVMs(ctx context.Context, ids map[string]bool) error {
	files, err := r.listFiles(ctx)
	errs := []error{err}
	for _, file := range files {
		// A name with @ is that of an annex, which is deleted with its VM.
		if volume, name, _ := strings.Cut(file, "/"); ids[vmID(name)] && !strings.ContainsAny(name, "/@") {
			_ = r.tell(ctx, "vm", "stop", name, "--hard") // the VM may already be off
			errs = append(errs, r.tell(ctx, "vm", "delete", name, "--volume", volume, "--yes"))
		}
	}
	return errors.Join(errs...)
}

// check reports the error of a step as a violation, and returns whether there was none.
func (r *run) check(ctx context.Context, kind string, step func(context.Context) error) bool {
	err := step(ctx)
	if err != nil && ctx.Err() == nil {
		r.violate(kind, "%v", err)
	}
	return err == nil
}

func (r *run) report(violations []violation) {
	for _, v := range violations {
		r.violate(v.kind, "%s", v.text)
	}
}

func (r *run) violate(kind, format string, a ...any) {
	v := violation{kind, fmt.Sprintf(format, a...)}
	r.logf("VIOLATION %s: %s", v.kind, v.text)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.violations = append(r.violations, v)
}

func (r *run) logf(format string, a ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.commandLog, "%v %s\n", instant(time.Now().UnixNano()), fmt.Sprintf(format, a...))
}

// markBusy records a slow operation on a VM until unmark is called.
func (r *run) markBusy(vm string) (unmark func()) {
	add := func(n int) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.busy[vm] += n
	}
	add(1)
	return func() { add(-1) }
}

func (r *run) isBusy(vm string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.busy[vm] > 0
}

func (r *run) count(name string, status int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.statuses[name] == nil {
		r.statuses[name] = map[int]int{}
	}
	r.statuses[name][status]++
}

// summary lists the attempted operations. An operation that never succeeds tests little.
func (r *run) summary() string {
	r.history.mu.Lock()
	defer r.history.mu.Unlock()
	var text strings.Builder
	fmt.Fprintf(&text, "seed %d: %d acknowledged writes; %d ended VM processes, of which %d were needless kills; commands by exit status:",
		r.seed, r.history.disks.writes, r.history.kills.judged, r.history.kills.needless)
	for _, name := range slices.Sorted(maps.Keys(r.statuses)) {
		fmt.Fprintf(&text, "\n%-20s", name)
		for _, status := range slices.Sorted(maps.Keys(r.statuses[name])) {
			fmt.Fprintf(&text, " %4d × %-3d", r.statuses[name][status], status)
		}
	}
	return text.String()
}

// saveLogs copies the cluster's events and the daemons' logs out of the lab.
func (r *run) saveLogs(ctx context.Context) error {
	events := r.rig.Ctl(ctx, "s1", "events", "--since", "1d", "--timeout", "10s")
	errs := []error{os.WriteFile(filepath.Join(r.logs, "events.log"), []byte(events.Stdout+events.Stderr), 0o644)}
	for _, node := range r.rig.Lab.Nodes() {
		f, err := os.Create(filepath.Join(r.logs, node+".log"))
		if err == nil {
			err = errors.Join(r.rig.Lab.Logs(node, f), f.Close())
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
