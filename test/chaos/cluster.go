package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	storageRoot = "/ClusterStorage/"
	// present is the value of a fact that only records that something exists, such as a NIC.
	present = "present"
)

// vmInfo is an element of `vm list`.
type vmInfo struct {
	Name, State, Detail, Owner, Desired, Volume string
	MigratingTo                                 string `json:"migrating_to"`
	StorageTo                                   string `json:"storage_to"`
	MemoryMiB                                   int    `json:"memory_mib"`
}

func (vm vmInfo) id() string { return vmID(vm.Name) }

// vmList is `vm list` without the VMs that are not highly available, on which most commands do not work.
type vmList []vmInfo

func (l *vmList) UnmarshalJSON(text []byte) error {
	err := json.Unmarshal(text, (*[]vmInfo)(l))
	*l = slices.DeleteFunc(*l, func(vm vmInfo) bool { return vm.State == "not-added" })
	return err
}

// vmDetails is a part of `vm show`.
type vmDetails struct {
	Settings string
	Disks    []struct {
		Disk string
		Size int64
		IOPS int64 `json:"max_iops"`
	}
	Waits []struct{ Setting, Now, Next string }
	Cards []struct{ MAC string }
}

// setting returns a value at the top level of the VM's settings.
func (d vmDetails) setting(key string) string {
	if m := regexp.MustCompile(`(?m)^` + key + `: *"?([^"\n]*)`).FindStringSubmatch(d.Settings); m != nil {
		return m[1]
	}
	return ""
}

// checkpointList is `checkpoint list`.
type checkpointList struct {
	Checkpoints []struct{ Name, State string }
	Merging     bool
}

func (l checkpointList) ready() []string {
	var names []string
	for _, c := range l.Checkpoints {
		if c.State == "ready" {
			names = append(names, c.Name)
		}
	}
	return names
}

// pointInfo is an element of `backup list`.
type pointInfo struct{ Machine, ID string }

// jobInfo is an element of `backup jobs` and `backup run`.
type jobInfo struct {
	Machine, State, Reason, Point string
	QueuedMS                      int64 `json:"queued_ms"`
}

// taskInfo is an element of `task list`.
type taskInfo struct {
	ID                                uint64
	Operation, Machine, State, Reason string
}

// trashEntry is an element of `trash list`.
type trashEntry struct {
	ID, Kind, Machine string
	AtMS              int64 `json:"at_ms"`
}

// ask and tell run clusterctl for the checks, when all nodes are up.
func (r *run) ask(ctx context.Context, into any, args ...string) error {
	return r.rig.Query(ctx, "s1", into, args...)
}

func (r *run) tell(ctx context.Context, args ...string) error {
	err := r.rig.Ctl(ctx, "s1", append(args, "--timeout", commandTimeout)...).Err()
	r.logf("check: %s: %v", strings.Join(args, " "), err)
	return err
}

func (r *run) listVMs(ctx context.Context) (vms vmList, err error) {
	err = r.ask(ctx, &vms, "vm", "list")
	return vms, err
}

// listFiles returns all paths on the volumes, from the volume's name on.
func (r *run) listFiles(ctx context.Context) ([]string, error) {
	res := r.rig.Exec(ctx, "s1", "find", storageRoot, "-mindepth", "2", "-printf", `%P\n`)
	return slices.Sorted(strings.FieldsSeq(res.Stdout)), res.Err()
}

// readFacts returns the facts of all VMs. A VM that exists twice has both names in one fact.
func (r *run) readFacts(ctx context.Context) (map[string]facts, error) {
	vms, err := r.listVMs(ctx)
	if err != nil {
		return nil, err
	}
	var points []pointInfo
	if err := r.ask(ctx, &points, "backup", "list"); err != nil {
		return nil, err
	}
	all := map[string]facts{}
	for _, vm := range vms {
		var details vmDetails
		var checkpoints checkpointList
		if err := errors.Join(r.ask(ctx, &details, "vm", "show", vm.Name), r.ask(ctx, &checkpoints, "checkpoint", "list", vm.Name)); err != nil {
			return nil, err
		}
		f := facts{
			"name": strings.TrimSpace(all[vm.id()]["name"] + " " + vm.Name), "volume": vm.Volume, "owner": vm.Owner, "desired": vm.Desired,
			"description": details.setting("description"),
		}
		for _, d := range details.Disks {
			f[fmt.Sprint("disk:", d.Size)] = present
		}
		maps.Copy(f, details.sizeFacts())
		for _, nic := range details.Cards {
			f["nic:"+nic.MAC] = present
		}
		for _, name := range checkpoints.ready() {
			f["checkpoint:"+name] = present
		}
		for _, p := range points {
			if vmID(p.Machine) == vm.id() && r.history.momentOf(vm.id(), p.ID) != nil { // not those of interrupted commands
				f["point:"+p.ID] = present
			}
		}
		all[vm.id()] = f
	}
	return all, nil
}
