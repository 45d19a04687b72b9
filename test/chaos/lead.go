package chaos

import (
	"errors"
	"slices"
	"strings"
	"time"

	"quorate/test/chaos/rig"
)

// With many administrators, most operations are rejected before they start, and a third command often hides
// the interaction of two others. So one administrator reserves a VM, prepares it for a slow operation, and
// lets only a few other commands overlap with that.

// reservation is the leading administrator's VM, and the number of commands that others may still issue for
// it.
type reservation struct {
	vm       string
	meetings int
}

// idleLimit is how long the leader waits for the earlier operations on its VM.
const idleLimit = 4 * time.Second

// preparation is the operation under which the commands that prepare a VM are counted.
var preparation = &operation{name: "(preparation)"}

func (r *run) reserve(vm string, meetings int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserved = reservation{vm, meetings}
}

// meet returns the reserved VM, and whether the caller should issue a command for it.
func (r *run) meet() (vm string, mayMeet bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if mayMeet = r.reserved.meetings > 0 && r.busy[r.reserved.vm] > 0; mayMeet {
		r.reserved.meetings--
	}
	return r.reserved.vm, mayMeet
}

// lead performs one slow operation on a suitable VM.
func (a *admin) lead() {
	var lots []*operation
	for _, op := range a.operations {
		if op.slow {
			lots = append(lots, slices.Repeat([]*operation{op}, op.weight)...)
		}
	}
	op := pick(a.random, lots)
	if op == nil {
		return
	}
	a.vm, a.op = pick(a.random, a.vms), preparation
	a.reserve(a.vm.id(), 0)
	defer a.reserve("", 0)
	a.awaitIdle()
	if state := pick(a.random, strings.Fields(op.states)); state != "" && state != a.vm.State {
		if a.vm.State != "online" {
			a.start()
		}
		if state == "offline" {
			a.stop()
		}
	}
	if op.prepare != nil {
		op.prepare(a)
	}
	a.awaitIdle()
	a.op = op
	a.reserve(a.vm.id(), pick(a.random, []int{1, 1, 2, 2, 10}))
	op.do(a)
}

// awaitIdle waits a little until no command is in progress for the VM, and reads its state again.
func (a *admin) awaitIdle() {
	_ = rig.Eventually(a.ctx, idleLimit, func() error { // a busy VM is a test too
		var vms vmList
		busy := a.isBusy(a.vm.id())
		a.query(&vms, "vm", "list")
		if i := slices.IndexFunc(vms, func(vm vmInfo) bool { return vm.id() == a.vm.id() }); i >= 0 {
			a.vm = vms[i]
		}
		if busy || a.vm.StorageTo != "" || a.vm.MigratingTo != "" {
			return errors.New("busy")
		}
		return nil
	})
}

func (a *admin) ensureCheckpoint() {
	if _, m := a.pickCheckpoint(); m == nil {
		a.checkpoint()
	}
}

func (a *admin) ensurePoint() {
	if _, m := a.pickPoint(); m == nil {
		a.backupAndWait()
	}
}

// prepareRestore removes anything that would cause a restore to be refused immediately.
func (a *admin) prepareRestore() {
	a.ensurePoint()
	if _, m := a.pickCheckpoint(); m != nil {
		a.change("checkpoint:*", "", "checkpoint", "delete", a.vm.Name, "--all")
	}
	a.issue(&command{}, "backup", "cancel", a.vm.Name)
}
