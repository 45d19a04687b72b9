package pairs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"quorate/test/chaos/rig"
)

// fixture describes how a VM is prepared.
type fixture struct{ absent, running, checkpoints, point, replica, excluded bool }

// vm is the VM of one test. It is on s2 and Volume1 at first.
type vm struct {
	t *testing.T
	fixture
	name string
	// past is the state of its disk in its checkpoints and its restore point.
	past rig.Record
}

var vmCount atomic.Int32

func newVM(t *testing.T, f fixture) *vm {
	v := &vm{t: t, fixture: f, name: fmt.Sprint("m", vmCount.Add(1))}
	t.Cleanup(v.remove)
	if f.absent {
		return v
	}
	must(t, "vm", "create", v.name, "--image", cluster1.Image, "--memory", "32MiB", "--volume", rig.Volume1)
	must(t, "vm", "add", v.name)
	if v.info(v.name).Owner != "s2" {
		must(t, "vm", "move", v.name, "--to", "s2")
	}
	if f.excluded {
		must(t, "vm", "disk", "add", v.name, "--size", "1MiB")
		must(t, "vm", "disk", "set", v.name, "disk1.raw", "--backup=false")
	}
	v.boot(v.name)
	if f.checkpoints || f.point {
		must(t, "vm", "stop", v.name, "--hard")
		if f.point {
			must(t, "backup", "run", v.name)
		}
		if f.checkpoints {
			must(t, "checkpoint", "create", v.name, "--name", "old-a")
			must(t, "checkpoint", "create", v.name, "--name", "old-b")
		}
		v.past = v.boot(v.name)
	}
	if !f.running {
		must(t, "vm", "stop", v.name, "--hard")
	}
	if f.replica {
		must(t, "replica", "enable", v.name, "--to", "far", "--every", "1h")
		await(t, "the first replication has ended", func() bool {
			return strings.Contains(ctl(t, "task", "list", v.name).Stdout, "replication") && len(openTasks(t, v.name)) == 0
		})
		if !f.running { // the next restore point needs changed blocks
			v.boot(v.name)
			must(t, "vm", "stop", v.name, "--hard")
		} else {
			v.awaitWrites(v.name)
		}
	}
	return v
}

// boot starts a VM that is off, waits until it has written, and returns the record that it found.
func (v *vm) boot(name string) (found rig.Record) {
	v.t.Helper()
	must(v.t, "vm", "start", name)
	v.awaitWrites(name)
	for _, r := range guests.of(name) {
		if r.Kind == rig.Booted {
			found = r.Record
		}
	}
	return found
}

func (v *vm) awaitWrites(name string) {
	v.t.Helper()
	before := len(guests.of(name))
	await(v.t, name+" writes", func() bool {
		all := guests.of(name)
		return len(all) >= before+3 && all[len(all)-1].Kind == rig.Written && all[len(all)-2].Kind == rig.Written
	})
}

// info is an element of `vm list`.
type info struct{ Name, State, Owner, Volume string }

// info returns a highly available VM, or the zero value.
func (v *vm) info(name string) info {
	var all []info
	if err := cluster1.Query(v.t.Context(), "s1", &all, "vm", "list"); err != nil {
		v.t.Fatal(err)
	}
	isWanted := func(in info) bool { return in.Name == name && in.State != "not-added" && in.State != "template" }
	if i := slices.IndexFunc(all, isWanted); i >= 0 {
		return all[i]
	}
	return info{}
}

// shows reports whether a VM exists, and `vm show` has a text.
func (v *vm) shows(name, text string) bool {
	res := ctl(v.t, "vm", "show", name, "-o", "json")
	return res.Status == 0 && strings.Contains(res.Stdout, text)
}

// now returns the name that the VM has now, or an empty string if it was deleted.
func (v *vm) now() string {
	for _, name := range []string{v.name, v.name + "-a", v.name + "-b"} {
		if v.shows(name, "") {
			return name
		}
	}
	return ""
}

// run gets a VM running, whatever state the operations have left it in.
func (v *vm) run(name string) {
	v.t.Helper()
	if v.info(name).Name == "" {
		if v.shows(name, "template: true") {
			must(v.t, "vm", "template", name, "--undo")
		}
		must(v.t, "vm", "add", name)
	}
	v.boot(name)
}

// checkData runs the VM, and checks all that its guest has reported: it has always found its last acknowledged write, except once
// after each revert or restore, when it has found exactly the past.
func (v *vm) checkData(returns int) {
	v.t.Helper()
	name := v.now()
	if name == "" {
		return
	}
	v.run(name)
	var last rig.Record
	returned := 0
	for _, r := range guests.of(name) {
		switch {
		case r.Kind == rig.Written:
			last = r.Record
		case r.Kind != rig.Booted:
			v.t.Errorf("the guest reported %c for record %v, want only writes and boots", r.Kind, r.Record)
		case r.Record == last || r.Parent == last:
		case r.Record == v.past:
			returned, last = returned+1, r.Record
		default:
			v.t.Errorf("the guest has booted with the record %v, but its last acknowledged write was %v", r.Record, last)
		}
	}
	if returned > returns || returns > 0 && returned == 0 {
		v.t.Errorf("the guest booted from its earlier state %d times after %d reverts and restores, want at most once each, "+
			"and at least once if there were any", returned, returns)
	}
}

// checkCopy runs a clone, whose guest checks its disk, and must find records there.
func (v *vm) checkCopy(name string) {
	v.t.Helper()
	v.run(name)
	all := guests.of(name)
	if all[0].Record.Number == 0 || slices.ContainsFunc(all, func(r rig.Report) bool { return r.Kind == rig.Corrupt }) {
		v.t.Errorf("the guest of the clone %s reports %v, want it to find intact records", name, all)
	}
}

// remove frees the CPU and the space that the test has used.
func (v *vm) remove() {
	ctx := context.WithoutCancel(v.t.Context())
	if v.replica {
		cluster1.Ctl(ctx, "s1", "replica", "disable", v.name)
		cluster1.Ctl(ctx, peerNode, "replica", "disable", v.name, "--force")
	}
	var all []info
	_ = cluster1.Query(ctx, "s1", &all, "vm", "list") // VMs that stay only slow the other tests down
	for _, in := range all {
		if rest, is := strings.CutPrefix(in.Name, v.name); is && strings.Trim(rest, "-xab") == "" {
			cluster1.Ctl(ctx, "s1", "vm", "stop", in.Name, "--hard")
			cluster1.Ctl(ctx, "s1", "vm", "delete", in.Name, "--yes")
		}
	}
}

// removeFromPeer deletes the VM that a failover has made at the other site.
func (v *vm) removeFromPeer() {
	ctx := context.WithoutCancel(v.t.Context())
	cluster1.Ctl(ctx, peerNode, "replica", "disable", v.name, "--force")
	cluster1.Ctl(ctx, "s1", "replica", "disable", v.name, "--force")
	cluster1.Ctl(ctx, peerNode, "vm", "delete", v.name, "--yes")
}
