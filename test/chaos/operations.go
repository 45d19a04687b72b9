package chaos

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"quorate/test/chaos/rig"
)

// operation is an administrator's action on a VM.
type operation struct {
	name   string
	weight int
	// states lists the VM states in which the operation applies, separated by spaces; empty means all.
	states string
	// slow operations attract the other administrators to their VM.
	slow bool
	// needs is a command of clusterctl that earlier versions lack.
	needs string
	// prepare makes a VM fit for a slow operation, beyond its state. It may be nil.
	prepare func(*admin)
	do      func(*admin)
}

var operations = []*operation{
	{name: "start", weight: 5, states: "offline saved", do: (*admin).start},
	{name: "stop", weight: 7, states: "online", do: (*admin).stop},
	{name: "shutdown", weight: 2, states: "online", do: (*admin).shutDown},
	{name: "save", weight: 2, states: "online", slow: true, do: (*admin).save},
	{name: "restart", weight: 2, states: "online", needs: "vm restart", slow: true, do: (*admin).restart},
	{name: "reset", weight: 1, states: "online", needs: "vm reset", do: (*admin).reset},
	{name: "pause", weight: 2, states: "online", needs: "vm pause", slow: true, do: (*admin).pauseAndResume},
	{name: "shutdown", weight: 1, states: "online", needs: "cluster shutdown", do: (*admin).shutDownCluster},
	{name: "discard-state", weight: 3, states: "saved", do: (*admin).discardState},
	{name: "live-migrate", weight: 5, states: "online", slow: true, do: (*admin).liveMigrate},
	{name: "quick-migrate", weight: 2, states: "online", slow: true, do: (*admin).quickMigrate},
	{name: "move-storage", weight: 9, states: "online offline", slow: true, do: (*admin).moveStorage},
	{name: "checkpoint", weight: 3, slow: true, do: (*admin).checkpoint},
	{name: "revert", weight: 4, slow: true, prepare: (*admin).ensureCheckpoint, do: (*admin).revert},
	{name: "merge", weight: 4, slow: true, prepare: (*admin).ensureCheckpoint, do: (*admin).merge},
	{name: "backup", weight: 3, slow: true, do: (*admin).backup},
	{name: "remove-point", weight: 1, do: (*admin).removePoint},
	{name: "restore", weight: 9, states: "offline", slow: true, prepare: (*admin).prepareRestore, do: (*admin).restore},
	{name: "restore-as", weight: 1, slow: true, prepare: (*admin).ensurePoint, do: (*admin).restoreAs},
	{name: "restore-started", weight: 3, needs: "backup unlock", prepare: (*admin).ensurePoint, do: (*admin).restoreStarted},
	{name: "clone", weight: 2, slow: true, do: (*admin).clone},
	{name: "import", weight: 1, do: (*admin).importVM},
	{name: "import-started", weight: 1, needs: "backup attach", do: (*admin).importStarted},
	{name: "attach", weight: 3, needs: "backup attach", states: "online", prepare: (*admin).ensurePoint, do: (*admin).attach},
	{name: "rename", weight: 3, states: "offline", do: (*admin).rename},
	{name: "delete", weight: 1, states: "offline", do: (*admin).delete},
	{name: "describe", weight: 2, do: (*admin).describe},
	{name: "set-hardware", weight: 2, needs: "trash", do: (*admin).setHardware}, // both came with the same release
	{name: "add-disk", weight: 1, do: (*admin).addDisk},
	{name: "add-disk-elsewhere", weight: 3, needs: "task", do: (*admin).addDisk},
	{name: "remove-disk", weight: 1, states: "offline", do: (*admin).removeDisk},
	{name: "limit-disk", weight: 2, needs: "task", do: (*admin).limitDisk},
	{name: "grow", weight: 4, needs: "task", do: (*admin).grow},
	{name: "add-nic", weight: 1, do: (*admin).addNIC},
	{name: "remove-nic", weight: 1, states: "offline", do: (*admin).removeNIC},
	{name: "cancel", weight: 1, do: (*admin).cancel},
	{name: "cancel-task", weight: 2, needs: "task", do: (*admin).cancelTask},
	{name: "undo", weight: 2, needs: "trash", slow: true, do: (*admin).undo},
	{name: "empty-trash", weight: 1, needs: "trash", do: (*admin).emptyTrash},
	{name: "move-volume", weight: 1, do: (*admin).moveVolume},
	{name: "drain", weight: 1, states: "online", do: (*admin).drain},
}

// The number of VMs is small, so that operations overlap.
const (
	fewestVMs = 2
	mostVMs   = 4
)

// stopTimeout is short, because a guest misses the power button until it has booted.
const stopTimeout = "4s"

var volumes = []string{rig.Volume1, rig.Volume2}

func (a *admin) start() {
	args := a.maybe(0.3, []string{"vm", "start", a.vm.Name}, "--on=best")
	a.issue(&command{effects: []effect{{"desired", "started"}, {"owner", anyValue}}}, args...)
}

func (a *admin) stop() {
	a.change("desired", "stopped", a.maybe(0.5, []string{"vm", "stop", a.vm.Name}, "--hard")...)
}

// shutDown does not wait, because a fault may keep the guest from ever shutting down.
func (a *admin) shutDown() { a.change("desired", "stopped", "vm", "shutdown", a.vm.Name, "--no-wait") }

func (a *admin) save() { a.change("desired", anyValue, "vm", "save", a.vm.Name) }

func (a *admin) restart() { a.issue(&command{}, "vm", "restart", a.vm.Name) }

func (a *admin) reset() { a.issue(&command{}, "vm", "reset", a.vm.Name) }

func (a *admin) pauseAndResume() {
	a.issue(&command{}, "vm", "pause", a.vm.Name)
	a.issue(&command{}, "vm", "resume", a.vm.Name)
}

// shutDownCluster calls the shutdown off when it is complete, or at once.
func (a *admin) shutDownCluster() {
	for _, args := range [][]string{a.maybe(0.3, a.maybe(0.5, nil, "--no-wait"), "--stop"), {"--cancel"}} {
		c := &command{vm: allVMs, effects: []effect{{"desired", anyValue}, {"owner", anyValue}}}
		a.issue(c, append([]string{"cluster", "shutdown"}, args...)...)
	}
}

func (a *admin) discardState() {
	a.change("desired", anyValue, "vm", "discard-state", a.vm.Name, "--yes")
}

func (a *admin) otherNode() string {
	return pick(a.random, slices.DeleteFunc(a.rig.Members(), func(node string) bool { return node == a.vm.Owner }))
}

func (a *admin) liveMigrate() {
	to := a.otherNode()
	a.change("owner", to, a.maybe(0.5, []string{"live-migrate", a.vm.Name, "--to", to}, "--bandwidth", "1MiB")...)
}

func (a *admin) quickMigrate() {
	to := a.otherNode()
	a.issue(&command{effects: []effect{{"owner", to}, {"desired", anyValue}}}, "quick-migrate", a.vm.Name, "--to", to)
}

// moveStorage is slow as the first operation, and fast if it can finish during another operation.
func (a *admin) moveStorage() {
	to, slowShare := volumes[1-max(slices.Index(volumes, a.vm.Volume), 0)], 0.8
	if a.isBusy(a.vm.id()) {
		slowShare = 0.1
	}
	a.change("volume", to, a.maybe(slowShare, []string{"vm", "move-storage", a.vm.Name, "--to", to}, "--bandwidth", "3MiB")...)
}

func (a *admin) checkpoint() {
	name := fmt.Sprint("c", a.history.nextNumber())
	c := &command{effects: []effect{{"checkpoint:" + name, present}}}
	a.issue(c, a.maybe(0.4, []string{"checkpoint", "create", a.vm.Name, "--name", name}, "--memory")...)
	a.history.captured(name, moment{c.vm, c.begin, c.until()})
}

// pickCapture returns one of some checkpoints or restore points whose moment is known, or no moment.
func (a *admin) pickCapture(names []string) (string, *moment) {
	name := pick(a.random, slices.DeleteFunc(names, func(name string) bool { return a.history.momentOf(a.vm.id(), name) == nil }))
	return name, a.history.momentOf(a.vm.id(), name)
}

func (a *admin) pickCheckpoint() (string, *moment) {
	var list checkpointList
	a.query(&list, "checkpoint", "list", a.vm.Name)
	return a.pickCapture(list.ready())
}

func (a *admin) pickPoint() (string, *moment) {
	var points []pointInfo
	a.query(&points, "backup", "list", a.vm.Name)
	var ids []string
	for _, p := range points {
		ids = append(ids, p.ID)
	}
	return a.pickCapture(ids)
}

// revertEffects include the settings, which are those of the checkpoint afterwards.
var revertEffects = []effect{{"desired", anyValue}, {"owner", anyValue}, {"nic:*", anyValue}, {"size:*", anyValue}}

func (a *admin) revert() {
	if name, m := a.pickCheckpoint(); m != nil {
		c := &command{disk: m, effects: revertEffects}
		a.issue(c, a.maybe(0.3, []string{"checkpoint", "revert", a.vm.Name, name, "--yes"}, "--stay-off")...)
	}
}

func (a *admin) merge() {
	if name, m := a.pickCheckpoint(); m != nil {
		a.change("checkpoint:"+name, "", a.maybe(0.3, []string{"checkpoint", "delete", a.vm.Name, name}, "--no-wait")...)
	}
}

// backup often does not wait, because a backup yields to most other operations and may take long.
func (a *admin) backup() {
	if a.isBusy(a.vm.id()) || a.chance(0.3) {
		a.issue(&command{}, "backup", "run", a.vm.Name, "--no-wait")
	} else {
		a.backupAndWait()
	}
}

func (a *admin) backupAndWait() {
	c := &command{}
	if res := a.issue(c, "backup", "run", a.vm.Name, "-o", "json"); res.Status == 0 {
		a.recordPoint(c, res)
	}
}

// recordPoint records the result of a successful `backup run`, which may have joined an earlier job.
func (r *run) recordPoint(c *command, res rig.Result) {
	var jobs []jobInfo
	if err := json.Unmarshal([]byte(res.Stdout), &jobs); err != nil || len(jobs) != 1 || jobs[0].Point == "" {
		r.violate("done-without-effect", "`%s` succeeded, but names no restore point: %s", res.Command, res.Stdout)
		return
	}
	c.effects = []effect{{"point:" + jobs[0].Point, present}}
	r.history.captured(jobs[0].Point, moment{c.vm, min(c.begin, instant(jobs[0].QueuedMS*int64(time.Millisecond))), c.end})
}

func (a *admin) removePoint() {
	if id, m := a.pickPoint(); m != nil {
		a.change("point:"+id, "", "backup", "remove", a.vm.Name+"@"+id)
	}
}

// stallPoint holds up the reading of a restore point for some seconds, unless it is already being read.
func (a *admin) stallPoint(id string) {
	if release, err := a.rig.HoldPoint(id); err == nil {
		time.AfterFunc(a.duration(time.Second, 4*time.Second), release)
	}
}

func (a *admin) restore() {
	id, m := a.pickPoint()
	if m == nil {
		return
	}
	a.stallPoint(id)
	effects := []effect{{"name", a.vm.Name}, {"description", anyValue}, {"nic:*", anyValue}, {"disk:*", anyValue}, {"size:*", anyValue}}
	a.issue(&command{disk: m, effects: effects}, "backup", "restore", a.vm.Name+"@"+id, "--replace", "--yes")
}

// newVM describes a command that creates a VM from a moment, unless the VM limit is reached.
func (a *admin) newVM(m *moment) (c *command, volume string) {
	if m == nil || len(a.vms) >= mostVMs {
		return nil, ""
	}
	name, volume := fmt.Sprint("m", a.history.nextNumber()), pick(a.random, volumes)
	return &command{vm: name, disk: m, effects: []effect{{"name", name}, {"volume", volume}, {"*", anyValue}}}, volume
}

func (a *admin) restoreAs() {
	id, m := a.pickPoint()
	if c, volume := a.newVM(m); c != nil {
		a.stallPoint(id)
		a.issue(c, "backup", "restore", a.vm.Name+"@"+id, "--as", c.vm, "--to", volume)
	}
}

// restoreStarted leaves a VM whose disks are copied for some seconds, during which other operations and faults meet it.
func (a *admin) restoreStarted() {
	id, m := a.pickPoint()
	if c, volume := a.newVM(m); c != nil {
		a.issue(c, "backup", "restore", a.vm.Name+"@"+id, "--as", c.vm, "--to", volume, "--start", "--no-wait", "--bandwidth", "1MiB")
	}
}

func (a *admin) clone() {
	checkpoint, m := a.pickCheckpoint()
	from := []string{"--from-checkpoint", checkpoint}
	if m == nil || a.vm.State == "offline" && a.chance(0.5) {
		from, m = nil, &moment{a.vm.id(), a.history.now(), never}
	}
	c, volume := a.newVM(m)
	if c == nil {
		return
	}
	res := a.issue(c, append([]string{"vm", "clone", a.vm.Name, c.vm, "--volume", volume}, from...)...)
	m.end = min(m.end, c.until())
	if res.Status == 0 {
		a.issue(&command{vm: c.vm}, "vm", "add", c.vm)
	}
}

// attach leaves the disks to whatever comes next.
func (a *admin) attach() {
	id, _ := a.pickPoint()
	a.issue(&command{}, "backup", "attach", a.vm.Name+"@"+id, "--for", "6s")
}

func (a *admin) importVM() { a.importWith() }

func (a *admin) importStarted() { a.importWith("--start", "--no-wait", "--bandwidth", "1MiB") }

func (a *admin) importWith(flags ...string) {
	if c, volume := a.newVM(&moment{imageVM, 0, never}); c != nil {
		args := []string{"vm", "import", a.rig.Domain(), "--name", c.vm, "--volume", volume, "--memory", "32MiB", "--network", "br0"}
		res := a.issue(c, append(args, flags...)...)
		if res.Status == 0 {
			a.issue(&command{vm: c.vm}, "vm", "set", c.vm, "--stop-timeout", stopTimeout)
		}
	}
}

func (a *admin) rename() {
	name := fmt.Sprint(a.vm.id(), "-", a.history.nextNumber())
	a.change("name", name, "vm", "set", a.vm.Name, "--name", name)
}

// delete leaves all facts undetermined, because a restore may bring the VM back.
func (a *admin) delete() {
	if len(a.vms) > fewestVMs {
		a.issue(&command{effects: []effect{{"name", ""}, {"*", anyValue}}}, "vm", "delete", a.vm.Name, "--yes")
	}
}

func (a *admin) describe() {
	text := fmt.Sprint("text", a.history.nextNumber())
	a.change("description", text, "vm", "set", a.vm.Name, "--description", text)
}

// setHardware changes what the guest does not depend on. The description shows whether the change was made.
func (a *admin) setHardware() {
	text := fmt.Sprint("text", a.history.nextNumber())
	flag := pick(a.random, []string{"--tpm", "--tpm=false", "--clock=local", "--machine-type=7.1", "--machine-type=latest", "--freeze=never"})
	a.change("description", text, "vm", "set", a.vm.Name, "--description", text, flag)
}

// mostDevices limits the disks and the NICs of a VM.
const mostDevices = 3

func (a *admin) hardware() (hw vmDetails) {
	a.query(&hw, "vm", "show", a.vm.Name)
	return hw
}

// addDisk gives each disk another size, by which it is recognized.
func (a *admin) addDisk() {
	if len(a.hardware().Disks) < mostDevices {
		mib := 100 + a.history.nextNumber()
		args := []string{"vm", "disk", "add", a.vm.Name, "--size", strconv.Itoa(mib) + "MiB"}
		if a.op.name == "add-disk-elsewhere" {
			args = append(args, "--volume", volumes[1-max(slices.Index(volumes, a.vm.Volume), 0)])
		}
		a.change(fmt.Sprint("disk:", mib<<20), present, args...)
	}
}

// removeDisk names a file, which may belong to another disk by the time of the removal.
func (a *admin) removeDisk() {
	disks := a.hardware().Disks
	if len(disks) < 2 {
		return
	}
	file := pick(a.random, disks[1:]).Disk
	res := a.issue(&command{effects: []effect{{"disk:*", anyValue}}}, "vm", "disk", "remove", a.vm.Name, file, "--delete", "-o", "json")
	var change struct{ Waits []struct{} }
	_ = json.Unmarshal([]byte(res.Stdout), &change) // there is no output after a failure
	// The file stays if the guest has not released the disk, or if a crash came after the settings were written
	// (docs/howto/vm-settings.md).
	if len(change.Waits) > 0 || outcomeOf(res.Status) == unknown {
		a.keptDisks.Store(a.vm.id()+"/"+file, true)
	}
}

func (a *admin) addNIC() {
	if len(a.hardware().Cards) < mostDevices {
		n := a.history.nextNumber()
		mac := fmt.Sprintf("52:54:01:%02x:%02x:%02x", byte(n>>16), byte(n>>8), byte(n))
		a.change("nic:"+mac, present, "vm", "nic", "add", a.vm.Name, "--network", "br0", "--mac", mac)
	}
}

func (a *admin) removeNIC() {
	if nics := a.hardware().Cards; len(nics) > 1 {
		mac := pick(a.random, nics).MAC
		a.change("nic:"+mac, "", "vm", "nic", "remove", a.vm.Name, mac)
	}
}

func (a *admin) cancel() {
	switch {
	case a.vm.MigratingTo != "":
		a.issue(&command{}, "migration", "cancel", a.vm.Name)
	case a.vm.StorageTo != "":
		a.issue(&command{}, "vm", "move-storage", a.vm.Name, "--cancel")
	default:
		a.issue(&command{}, "backup", "cancel", a.vm.Name)
	}
}

func (a *admin) cancelTask() {
	var tasks []taskInfo
	if a.query(&tasks, "task", "list", "--running") && len(tasks) > 0 {
		id := fmt.Sprint(pick(a.random, tasks).ID)
		a.issue(&command{}, "task", "show", id)
		// Canceling a start, stop or save changes the desired state of its VM, which may be any VM.
		a.issue(&command{vm: allVMs, effects: []effect{{"desired", anyValue}}}, "task", "cancel", id)
	}
}

// stampSlack is how far the time of a trash entry may be from the guest's last write.
const stampSlack = instant(2 * time.Second)

func (a *admin) undo() {
	var entries []trashEntry
	if !a.query(&entries, "trash", "list") || len(entries) == 0 {
		return
	}
	e := pick(a.random, entries)
	vm, at := vmID(e.Machine), instant(e.AtMS*int64(time.Millisecond))
	c := &command{vm: vm, disk: &moment{vm, at - stampSlack, at + stampSlack}}
	switch e.Kind {
	case "deleted":
		c.effects = []effect{{"name", e.Machine}, {"*", anyValue}}
	case "replaced": // if the VM was deleted meanwhile, it returns under the name that it had then
		c.effects = []effect{{"*", anyValue}}
	case "reverted":
		c.effects = revertEffects
	default:
		c.effects, c.disk = []effect{{"disk:*", anyValue}}, nil
	}
	a.issue(c, "trash", "restore", e.ID, "--yes")
}

func (a *admin) emptyTrash() {
	a.issue(&command{}, "trash", "empty", "--volume", a.vm.Volume, "--yes")
}

func (a *admin) moveVolume() {
	a.issue(&command{}, "csv", "move", a.vm.Volume, "--to", pick(a.random, a.rig.Members()))
}

func (a *admin) drain() {
	for _, verb := range []string{"drain", "resume"} {
		a.issue(&command{vm: allVMs, effects: []effect{{"owner", anyValue}}}, "node", verb, a.vm.Owner)
	}
}
