package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/test/chaos/rig"
)

// teamNames are the tags of the two teams, and the names of their administrators.
var teamNames = []string{"blue", "red"}

// families is the number of VMs with which the teams begin a round.
const families = 3

// teams is the part of a round in which two administrators by tag work while root hands their VMs over. The VMs stay off.
type teams struct {
	*run
	ctx context.Context
	// commands is held for reading by a team's command, and for writing by a command of root that needs the VMs to keep their names.
	commands sync.RWMutex
	// owners is held while a VM is handed over, and while something relies on who has a VM. It guards ledger, and is taken after commands.
	owners sync.Mutex
	ledger ledger
}

// actor is root or the administrator of a team.
type actor struct {
	*teams
	name   string
	random *rand.Rand
	vm     teamVM
}

// addTeams adds the users, unless the programs have no rights by tag.
func (r *run) addTeams(ctx context.Context) error {
	if !r.supports(ctx, "user add", "--tag") {
		r.teamTime = 0
		return nil
	}
	var errs []error
	for _, team := range teamNames {
		dir := filepath.Join(r.rig.Dir, team, "quorate")
		errs = append(errs, os.MkdirAll(dir, 0o700))
		errs = append(errs, r.tell(ctx, "user", "add", team, "--role", "admin", "--tag", team, "--out", filepath.Join(dir, "rig.yaml")))
	}
	return errors.Join(errs...)
}

// playTeams begins and ends without VMs of the teams.
func (r *run) playTeams(ctx context.Context, round uint64) {
	t := &teams{run: r, ctx: ctx}
	var actors []*actor
	for i, name := range append([]string{"root"}, teamNames...) {
		actors = append(actors, &actor{teams: t, name: name, random: rand.New(rand.NewPCG(r.seed, round<<16|uint64(1000+i)))})
	}
	ids := map[string]bool{}
	var workers sync.WaitGroup
	for i := range families {
		id := fmt.Sprint("t", r.history.nextNumber())
		ids[id] = true
		owner := &actor{teams: t, name: teamNames[i%2], random: rand.New(rand.NewPCG(r.seed, round<<16|uint64(2000+i)))}
		workers.Go(func() { r.check(ctx, "preparation-fails", func(context.Context) error { return owner.found(id) }) })
	}
	workers.Wait()
	until := time.Now().Add(r.teamTime)
	for _, a := range actors {
		workers.Go(func() { a.work(until) })
	}
	workers.Wait()
	t.inspect()
	r.check(ctx, "stuck", r.settle)
	r.check(ctx, "cannot-be-deleted", func(ctx context.Context) error {
		return errors.Join(r.deleteVMs(ctx, ids), r.tell(ctx, "trash", "empty", "--yes"))
	})
	r.check(ctx, "crash", r.checkLogs)
}

// found creates the first VM of a family, with a restore point and a copy that has its UUID.
func (a *actor) found(name string) error {
	a.vm = teamVM{name: name, volume: pick(a.random, volumes), team: a.name}
	create := []string{"vm", "create", name, "--memory", "32MiB", "--disk-size", "1MiB", "--volume", a.vm.volume, "--tag", a.name}
	if err := errors.Join(a.issue("create", create...).Err(), a.issue("add", "vm", "add", name).Err()); err != nil {
		return err
	}
	a.write()
	if seen := a.readVMs(name); len(seen) != 1 || len(seen[0].markers) == 0 {
		return fmt.Errorf("the marker of %s is not found in %+v, so no leak would be found either", name, seen)
	}
	twin := a.newName()
	restore := []string{"backup", "restore", name, "--as", twin, "--keep-identity"}
	if a.issue("keep-identity", restore...).Status == 0 {
		return nil
	}
	return errors.Join(a.tell(a.ctx, restore...), a.tell(a.ctx, "vm", "set", twin, "--tag", a.name))
}

func (a *actor) work(until time.Time) {
	lots := teamOperations
	if a.name == "root" {
		lots = rootOperations
	}
	for time.Now().Before(until) && a.ctx.Err() == nil {
		vms := a.inspect()
		if a.name == "root" {
			time.Sleep(time.Duration(a.random.Int64N(int64(a.teamTime / 4))))
		} else if a.random.Float64() > trespassShare {
			vms = slices.DeleteFunc(vms, func(vm teamVM) bool { return vm.team != a.name })
		}
		if a.vm = pick(a.random, vms); a.vm.name != "" {
			pick(a.random, lots)(a)
		}
	}
}

// ctl runs clusterctl on a random node: as root, or over the network as a team's administrator.
func (a *actor) ctl(args ...string) rig.Result {
	argv := []string{"clusterctl"}
	if a.name != "root" {
		argv = []string{"env", "XDG_CONFIG_HOME=" + filepath.Join(a.rig.Dir, a.name), "clusterctl", "--cluster", "rig"}
		a.commands.RLock()
		defer a.commands.RUnlock()
	}
	return a.rig.Exec(a.ctx, pick(a.random, a.rig.Members()), slices.Concat(argv, args, []string{"--timeout", commandTimeout})...)
}

// issue runs a command, and records it under the name of its operation.
func (a *actor) issue(operation string, args ...string) rig.Result {
	res, text := a.ctl(args...), strings.Join(args, " ")
	a.count(map[bool]string{true: "root ", false: "team "}[a.name == "root"]+operation, res.Status)
	a.logf("%s: %s: status %d %s", a.name, text, res.Status, lastLine(res.Stderr))
	if res.Status == rig.Hung {
		a.violate("command-hangs", "`%s` of %s", text, a.name)
	} else if rawText.MatchString(res.Stderr) {
		a.violate("raw-error", "`%s` of %s: %s", text, a.name, res.Stderr)
	}
	return res
}

// newName returns a name in the family of the actor's VM.
func (a *actor) newName() string { return fmt.Sprint(vmID(a.vm.name), "-", a.history.nextNumber()) }

// inspect returns the VMs of the teams, and reports the markers that have reached the wrong one.
func (t *teams) inspect() []teamVM {
	t.owners.Lock()
	defer t.owners.Unlock()
	vms := t.readVMs("t*")
	t.report(t.ledger.judge(vms))
	return vms
}

// readVMs reads the VMs whose names match a pattern of the shell. It reads each from within its directory, which a command may move.
func (t *teams) readVMs(pattern string) []teamVM {
	script := `for dir in ` + storageRoot + `*/` + pattern + `; do (cd "$dir" && tags=$(grep -A2 '^tags:' "${dir##*/}.yaml") &&
		echo $dir $(echo "$tags" | grep -ow -e blue -e red) $(grep -raoh 'MARK-[0-9]*-' . | sort -u)); done 2>/dev/null`
	return parseTeamVMs(t.rig.Exec(t.ctx, "s1", "sh", "-c", script).Stdout)
}
