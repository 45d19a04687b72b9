package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"quorate/test/chaos/rig"
	"quorate/test/lab/box"
)

const (
	// settleLimit is how long the cluster may take to finish its work after a round.
	settleLimit = 90 * time.Second
	// cleanupLimit is how long processes and files may outlive that work.
	cleanupLimit = 30 * time.Second
)

// awaitNodes returns drained and quarantined nodes to service, calls a shutdown off, and waits until every node has every volume.
func (r *run) awaitNodes(ctx context.Context) error {
	var nodes []struct{ Name, State, Reason string }
	errs := []error{r.restartDaemons(ctx), r.ask(ctx, &nodes, "node", "list")}
	for _, n := range nodes {
		if strings.HasPrefix(n.State, "drain") {
			_ = r.tell(ctx, "node", "resume", n.Name) // the next poll shows the result
		} else if n.State == "quarantined" {
			_ = r.tell(ctx, "node", "quarantine", "clear", n.Name)
		}
		if n.State != "up" {
			errs = append(errs, fmt.Errorf("%s is %s: %s", n.Name, n.State, n.Reason))
		}
	}
	var status struct{ Shutdown *struct{ State string } }
	if res := r.rig.Ctl(ctx, "s1", "status", "-o", "json"); json.Unmarshal([]byte(res.Stdout), &status) == nil && status.Shutdown != nil {
		_ = r.tell(ctx, "cluster", "shutdown", "--cancel") // the next poll shows the result
		errs = append(errs, fmt.Errorf("the cluster's shutdown is %s", status.Shutdown.State))
	}
	for _, name := range volumes {
		var volume struct {
			On []struct{ Node, State, Reason string }
		}
		errs = append(errs, r.ask(ctx, &volume, "csv", "show", name))
		for _, on := range volume.On {
			if on.State != "direct" {
				errs = append(errs, fmt.Errorf("%s is %s on %s: %s", name, on.State, on.Node, on.Reason))
			}
		}
	}
	return errors.Join(errs...)
}

// workInProgress lists the cluster's unfinished operations.
func (r *run) workInProgress(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	errs := []error{err}
	for _, vm := range vms {
		atRest := slices.Contains([]string{"online", "offline", "saved"}, vm.State) && (vm.State == "online") == (vm.Desired == "started")
		if vm.State == "paused" && vm.Detail == "on request" { // a fault has interrupted the resume
			_ = r.tell(ctx, "vm", "resume", vm.Name) // the next poll shows the result
		}
		if !atRest || vm.MigratingTo != "" || vm.StorageTo != "" {
			errs = append(errs, fmt.Errorf("%+v", vm))
		}
		var list checkpointList
		errs = append(errs, r.ask(ctx, &list, "checkpoint", "list", vm.Name))
		if list.Merging || strings.Contains(fmt.Sprint(list.Checkpoints), "incomplete") {
			errs = append(errs, fmt.Errorf("checkpoints of %s: %+v", vm.Name, list))
		}
	}
	var tasks []taskInfo
	if r.has["task"] {
		errs = append(errs, r.ask(ctx, &tasks, "task", "list", "--running"))
	}
	for _, task := range tasks {
		errs = append(errs, fmt.Errorf("task: %+v", task))
		if task.Operation == "merge" && strings.Contains(task.Reason, "was cancelled") {
			r.resumeMerge(ctx, task.Machine)
		}
	}
	var jobs []jobInfo
	errs = append(errs, r.ask(ctx, &jobs, "backup", "jobs"))
	for _, job := range jobs {
		if job.State == "waiting" || job.State == "running" {
			errs = append(errs, fmt.Errorf("backup: %+v", job))
		}
	}
	return errors.Join(errs...)
}

// resumeMerge deletes another checkpoint, which cuts short the one-hour delay after a cancelled merge
// (docs/reference/tasks.md). It ignores errors, because settle calls it again.
func (r *run) resumeMerge(ctx context.Context, vm string) {
	const name = "resume-merge"
	_ = r.tell(ctx, "checkpoint", "create", vm, "--name", name)
	_ = r.tell(ctx, "checkpoint", "delete", vm, name, "--no-wait")
}

// settle waits until the cluster is healthy and idle.
func (r *run) settle(ctx context.Context) error {
	return rig.Eventually(ctx, settleLimit, func() error {
		if err := r.awaitNodes(ctx); err != nil {
			return err
		}
		return r.workInProgress(ctx)
	})
}

// repeatRenames repeats the renames that a crash has interrupted after their directory got its name, as docs/reference/tasks.md asks.
// Such a directory still has the settings file of the former name.
func (r *run) repeatRenames(ctx context.Context) error {
	files, err := r.listFiles(ctx)
	errs := []error{err}
	for _, file := range files {
		parts := strings.Split(file, "/")
		if len(r.faults) == 0 || len(parts) != 3 {
			continue
		}
		old, isSettings := strings.CutSuffix(parts[2], ".yaml")
		if next := parts[1]; isSettings && vmID(old) == vmID(next) && nameAge(old) < nameAge(next) {
			r.count("rename repeated", 0)
			errs = append(errs, r.tell(ctx, "vm", "set", old, "--name", next))
		}
	}
	return errors.Join(errs...)
}

// adoptVMs adds the VMs whose `vm add` was interrupted. A second directory of a known VM is left to checkFiles.
func (r *run) adoptVMs(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	files, filesErr := r.listFiles(ctx)
	errs := []error{err, filesErr}
	for _, file := range files {
		parts := strings.Split(file, "/")
		isKnown := func(vm vmInfo) bool { return vm.id() == vmID(parts[1]) }
		if len(parts) == 3 && parts[2] == parts[1]+".yaml" && !slices.ContainsFunc(vms, isKnown) {
			errs = append(errs, r.tell(ctx, "vm", "add", parts[1]))
		}
	}
	return errors.Join(errs...)
}

// startAll starts every VM, and waits until each guest has checked its disk and has written to it.
func (r *run) startAll(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	errs, since := []error{err}, r.history.now()
	var started []vmInfo
	for _, vm := range vms {
		if vm.State != "online" {
			if err := r.tell(ctx, "vm", "start", vm.Name); err != nil {
				errs = append(errs, err)
				continue
			}
		}
		started = append(started, vm)
	}
	return errors.Join(append(errs, r.awaitWrites(ctx, started, since))...)
}

func (r *run) awaitWrites(ctx context.Context, vms []vmInfo, since instant) error {
	return rig.Eventually(ctx, time.Minute, func() error {
		for _, vm := range vms {
			if !r.history.wroteSince(vm.id(), since) {
				return fmt.Errorf("the guest of %s does not write", vm.Name)
			}
		}
		return nil
	})
}

var guestName = regexp.MustCompile(`\x00guest=([^,\x00]+)`)

// checkProcesses requires one QEMU for each running VM, on its owner, and no other. Each tap belongs to one of them.
func (r *run) checkProcesses(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	errs := []error{err}
	var want, got []string
	for _, vm := range vms {
		if vm.State == "online" {
			want = append(want, vm.Name+" on "+vm.Owner)
		}
	}
	for _, node := range r.rig.Lab.Nodes() {
		pids, err := box.At(r.rig.Lab.NodeDir(node)).Processes()
		errs = append(errs, err)
		openTaps := 0
		for _, pid := range pids {
			argv, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if the process has exited
			program, _, _ := bytes.Cut(argv, []byte{0})
			if m := guestName.FindSubmatch(argv); m != nil {
				got, openTaps = append(got, string(m[1])+" on "+node), openTaps+countTaps(pid)
			} else if strings.HasPrefix(path.Base(string(program)), "qemu") {
				got = append(got, fmt.Sprintf("%.200q on %s", argv, node))
			}
		}
		links := r.rig.Exec(ctx, node, "ip", "-o", "link", "show", "type", "tun")
		if taps := strings.Count(links.Stdout, "\n"); taps != openTaps || links.Status != 0 {
			errs = append(errs, errors.Join(fmt.Errorf("%s has %d taps, but its VMs use %d", node, taps, openTaps), links.Err()))
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		errs = append(errs, fmt.Errorf("the QEMUs are %v, but the running VMs are %v", got, want))
	}
	return errors.Join(errs...)
}

// tapName finds the name of a tap in the fdinfo of its descriptor (tun_chr_show_fdinfo in Linux's drivers/net/tun.c).
var tapName = regexp.MustCompile(`(?m)^iff:\t(.+)$`)

// countTaps returns the number of taps that a process has open. A NIC with several queues has a descriptor for each.
func countTaps(pid int) int {
	names := map[string]bool{}
	infos, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid)) // the pattern is valid
	for _, path := range infos {
		info, _ := os.ReadFile(path) // empty if the descriptor was closed
		if name := tapName.FindSubmatch(info); name != nil {
			names[string(name[1])] = true
		}
	}
	return len(names)
}

// crashRemains match the leftovers of a fault that contain no VM data. The product removes them only when
// they are too old to be in use, which takes longer than a round.
var crashRemains = regexp.MustCompile(`^[^/]+/(` + strings.Join([]string{
	`[^/.][^/]*/(checkpoints/)?\.[^/]+\.new-\d+`,        // the temporary file of a write (host/files/durable)
	`\.trash/[0-9a-f]{8}(/\.?entry\.json(\.new-\d+)?)?`, // a trash entry that never got its content
	`\.[^/]+\.new-\d+(/\.making\d+)?`,                   // the directory of a new VM before it was locked
}, "|") + `)$`)

// emptyStores match the trash, and the directory for the second site's replicas, without content.
var emptyStores = regexp.MustCompile(`^[^/]+/(\.trash|\.replicas(/` + rig.StandbySite + `(/quorate-backups\.json)?)?)$`)

// checkFiles empties the trash, and requires that the volumes then have the files of the VMs and nothing else.
// No VM is saved.
func (r *run) checkFiles(ctx context.Context) error {
	if r.has["trash"] {
		if err := r.tell(ctx, "trash", "empty", "--yes"); err != nil {
			return err
		}
	}
	vms, err := r.listVMs(ctx)
	files, filesErr := r.listFiles(ctx)
	errs := []error{err, filesErr}
	var required, allowed []string // allowed are prefixes
	for _, vm := range vms {
		var details vmDetails
		var list checkpointList
		errs = append(errs, r.ask(ctx, &details, "vm", "show", vm.Name), r.ask(ctx, &list, "checkpoint", "list", vm.Name))
		dir := vm.Volume + "/" + vm.Name
		required = append(required, dir, dir+"/"+vm.Name+".yaml")
		for _, d := range details.Disks {
			if file, annexed := strings.CutPrefix(d.Disk, storageRoot); annexed {
				required = append(required, path.Dir(file), file)
			} else {
				required = append(required, dir+"/"+d.Disk)
			}
		}
		// The mark of the last storage move stays, and so do the index after the last checkpoint and the state of a TPM.
		allowed = append(allowed, dir+"/.storage-move", dir+"/checkpoints/index.json", dir+"/tpm")
		if len(list.Checkpoints) > 0 {
			allowed = append(allowed, dir+"/checkpoints/")
		}
		files = slices.DeleteFunc(files, func(file string) bool {
			_, wasKept := r.keptDisks.Load(vm.id() + "/" + path.Base(file))
			return file == dir+"/checkpoints" || wasKept && path.Dir(file) == dir && !slices.Contains(required, file)
		})
	}
	files = slices.DeleteFunc(files, emptyStores.MatchString)
	if len(r.faults) > 0 {
		files = slices.DeleteFunc(files, crashRemains.MatchString)
		// No step spans two volumes, so a crash may leave disks on another volume without their VM (docs/howto/vm-settings.md).
		files = slices.DeleteFunc(files, func(file string) bool { return strings.Contains(file, "@") && !slices.Contains(required, file) })
	}
	for _, file := range required {
		if !slices.Contains(files, file) {
			errs = append(errs, fmt.Errorf("%s is missing", file))
		}
	}
	for _, file := range files {
		isAllowed := slices.ContainsFunc(allowed, func(prefix string) bool { return strings.HasPrefix(file, prefix) })
		if !slices.Contains(required, file) && !isAllowed {
			errs = append(errs, fmt.Errorf("%s belongs to no VM", file))
		}
	}
	return errors.Join(errs...)
}

// checkIdentities requires that no two VMs have the same UUID or MAC address.
func (r *run) checkIdentities(ctx context.Context) error {
	vms, err := r.listVMs(ctx)
	errs, owners := []error{err}, map[string]string{}
	for _, vm := range vms {
		var details vmDetails
		errs = append(errs, r.ask(ctx, &details, "vm", "show", vm.Name))
		identities := []string{details.setting("uuid")}
		for _, nic := range details.Cards {
			identities = append(identities, nic.MAC)
		}
		for _, id := range identities {
			if other := owners[id]; other != "" && id != "" && vm.State == "online" {
				errs = append(errs, fmt.Errorf("%s and %s both run with %s", other, vm.Name, id))
			} else if vm.State == "online" {
				owners[id] = vm.Name
			}
		}
	}
	return errors.Join(errs...)
}

func (r *run) checkVolumes(ctx context.Context) error {
	return errors.Join(r.tell(ctx, "csv", "check", rig.Volume1), r.tell(ctx, "csv", "check", rig.Volume2))
}

func (r *run) checkPoints(ctx context.Context) error {
	var points []pointInfo
	errs := []error{r.ask(ctx, &points, "backup", "list")}
	for _, p := range points {
		errs = append(errs, r.tell(ctx, "backup", "verify", p.Machine+"@"+p.ID))
	}
	return errors.Join(errs...)
}

var crashText = regexp.MustCompile(`(?m)^(panic|fatal error).*|.*(nil pointer|DPANIC|%!\w\().*`)

func (r *run) checkLogs(context.Context) error {
	var errs []error
	for _, node := range r.rig.Lab.Nodes() {
		for _, daemon := range []string{"clusterd", "noded"} {
			file := r.rig.Lab.LogPath(node, daemon)
			text, err := os.ReadFile(file)
			if line := crashText.Find(text[min(r.logsRead[file], len(text)):]); line != nil {
				err = fmt.Errorf("%s on %s: %s", daemon, node, line)
			}
			errs, r.logsRead[file] = append(errs, err), len(text)
		}
	}
	return errors.Join(errs...)
}
