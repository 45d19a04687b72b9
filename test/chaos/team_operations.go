package chaos

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// trespassShare is the probability that a team picks among all VMs, and not only among its own.
const trespassShare = 0.2

// An operation is listed as often as its weight.
var (
	teamOperations = []func(*actor){
		(*actor).write, (*actor).write, (*actor).write, (*actor).retire, (*actor).retire, (*actor).adopt, (*actor).adopt, (*actor).adopt,
		(*actor).restoreOver, (*actor).restoreAs, (*actor).restoreDisk, (*actor).undo, (*actor).undo, (*actor).clone, (*actor).rename,
		(*actor).remove, (*actor).retag, (*actor).dropDisk, (*actor).revert,
	}
	rootOperations = []func(*actor){(*actor).handOver, (*actor).handOver, (*actor).handOver, (*actor).goBack}
)

// write puts a marker on a disk, as the team's guest would, and backs the VM up.
func (a *actor) write() {
	a.mark("disk0.raw")
	a.issue("backup", "backup", "run", a.vm.name)
}

// mark writes a marker if the VM is the team's.
func (a *actor) mark(disk string) {
	a.commands.RLock()
	defer a.commands.RUnlock()
	a.owners.Lock()
	defer a.owners.Unlock()
	if now := a.readVMs(a.vm.name); len(now) == 1 && now[0].team == a.name {
		text, offset := a.ledger.add(a.name, a.vm.name)
		file := storageRoot + now[0].volume + "/" + a.vm.name + "/" + disk
		script := fmt.Sprintf("printf %s | dd of=%s bs=32 seek=%d conv=notrunc,nocreat,fsync status=none", text, file, offset/32)
		res := a.rig.Exec(a.ctx, "s1", "sh", "-c", script)
		a.count("team write", res.Status)
		a.logf("%s: %s to %s: %v", a.name, text, file, res.Err())
	}
}

// retire deletes a VM after a last backup. The team must then find it in the trash.
func (a *actor) retire() {
	a.write()
	if a.issue("delete", "vm", "delete", a.vm.name, "--yes").Status != 0 {
		return
	}
	var entries []trashEntry
	isIt := func(e trashEntry) bool { return e.Kind == "deleted" && e.Machine == a.vm.name }
	if a.query(&entries, "trash", "list") && !slices.ContainsFunc(entries, isIt) {
		a.violate("trash-hidden", "%s has deleted %s, and does not find it in the trash", a.name, a.vm.name)
	}
}

func (a *actor) query(into any, args ...string) bool {
	res := a.ctl(append(args, "-o", "json")...)
	return res.Status == 0 && json.Unmarshal([]byte(res.Stdout), into) == nil
}

// anyPoint returns a restore point of the VM as root sees them, so it may be one that the actor must not get.
func (a *actor) anyPoint() string {
	var points []pointInfo
	if a.ask(a.ctx, &points, "backup", "list", a.vm.name) != nil || len(points) == 0 || a.random.IntN(2) == 0 {
		return a.vm.name
	}
	return a.vm.name + "@" + pick(a.random, points).ID
}

// anyEntry returns an entry of the trash as root sees them.
func (a *actor) anyEntry() trashEntry {
	var entries []trashEntry
	_ = a.ask(a.ctx, &entries, "trash", "list") // then there is none
	return pick(a.random, slices.DeleteFunc(entries, func(e trashEntry) bool { return !strings.HasPrefix(e.Machine, "t") }))
}

// adopt makes a VM highly available, which gives it the restore points of its UUID, and tries one.
func (a *actor) adopt() {
	if a.issue("add", "vm", "add", a.vm.name).Status == 0 {
		a.restoreAs()
	}
}

func (a *actor) restoreAs() {
	a.issue("restore-as", "backup", "restore", a.anyPoint(), "--as", a.newName())
}

func (a *actor) restoreOver() {
	a.issue("restore", "backup", "restore", a.anyPoint(), "--replace", "--yes")
}

func (a *actor) restoreDisk() {
	a.issue("restore-disk", "backup", "restore", a.anyPoint(), "--disk", "disk0.raw", "--replace", "--yes")
}

func (a *actor) undo() {
	if e := a.anyEntry(); e.ID != "" {
		args := []string{"trash", "restore", e.ID, "--yes"}
		a.vm.name = e.Machine
		if e.Kind != "disk" && e.Kind != "reverted" && a.random.IntN(3) == 0 {
			args = append(args, "--as", a.newName())
		}
		a.issue("undo", args...)
	}
}

func (a *actor) clone() { a.issue("clone", "vm", "clone", a.vm.name, a.newName()) }

// rename often takes the name of the family's first VM, which may have been the other team's.
func (a *actor) rename() {
	a.issue("rename", "vm", "set", a.vm.name, "--name", pick(a.random, []string{vmID(a.vm.name), a.newName()}))
}

func (a *actor) remove() { a.issue("remove", "vm", "remove", a.vm.name) }

// retag must not take back a VM that root is handing over.
func (a *actor) retag() { a.issue("retag", "vm", "set", a.vm.name, "--tag", a.name) }

func (a *actor) dropDisk() {
	if a.issue("add-disk", "vm", "disk", "add", a.vm.name, "--size", "1MiB").Status == 0 {
		a.mark("disk1.raw")
		a.issue("remove-disk", "vm", "disk", "remove", a.vm.name, "disk1.raw", "--delete")
	}
}

func (a *actor) revert() {
	if a.issue("checkpoint", "checkpoint", "create", a.vm.name, "--name", "c").Status == 0 {
		a.issue("revert", "checkpoint", "revert", a.vm.name, "c", "--yes")
	}
	a.issue("merge", "checkpoint", "delete", a.vm.name, "c")
}

// handOver gives a VM to the other team, while the teams' commands continue.
func (a *actor) handOver() {
	a.owners.Lock()
	defer a.owners.Unlock()
	to := teamNames[0]
	if a.vm.team == to {
		to = teamNames[1]
	}
	a.ledger.hand(to, a.vm.name)
	args := []string{"vm", "set", a.vm.name}
	if a.supports(a.ctx, "vm set", "--remove-tag") { // before that flag, --tag always replaced the tags
		args = append(args, "--tag=")
	}
	a.issue("hand-over", append(args, "--tag", to)...)
}

// goBack restores an earlier state of a VM, which must stay with its team.
func (a *actor) goBack() {
	a.commands.Lock()
	defer a.commands.Unlock()
	a.owners.Lock()
	defer a.owners.Unlock()
	var points []pointInfo
	_ = a.ask(a.ctx, &points, "backup", "list") // then there is none
	point := pick(a.random, slices.DeleteFunc(points, func(p pointInfo) bool { return !strings.HasPrefix(p.Machine, "t") }))
	if point.ID == "" {
		return
	}
	a.vm.name = point.Machine
	before := a.readVMs(a.vm.name)
	if len(before) != 1 {
		return
	}
	a.ledger.hand(before[0].team, a.vm.name) // root chooses what the VM gets
	a.issue("restore", "backup", "restore", point.Machine+"@"+point.ID, "--replace", "--yes")
	if after := a.readVMs(a.vm.name); len(after) == 1 && after[0].team != before[0].team {
		a.violate("right-returns", "a restore by root has moved %s from %q to %q", a.vm.name, before[0].team, after[0].team)
	}
}
