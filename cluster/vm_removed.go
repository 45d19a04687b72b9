package cluster

import (
	"maps"
	"slices"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
)

// Schedules and standby replicas keep the name of a VM that leaves the cluster, since it may return: by `vm
// add`, from the trash or from a backup. They record its UUID to distinguish it from another VM with the same
// name.

// namesVM reports whether a schedule names a VM, to back it up or to leave it out.
func namesVM(b *pb.BackupSchedule, name string) bool {
	return slices.Contains(b.Machines, name) || slices.Contains(b.Except, name)
}

// rememberRemoved records the UUID of a VM that has left the cluster wherever its name stays.
func (d *Database) rememberRemoved(name, uuid string) {
	if FormatOf(d.s) < IdentityFormat || uuid == "" {
		return
	}
	if r := d.s.Replicas[name]; r.GetRole() == standby {
		r.RemovedUuid = uuid
	}
	for _, b := range d.s.BackupSchedules {
		if namesVM(b, name) {
			if b.Removed == nil {
				b.Removed = map[string]string{}
			}
			b.Removed[name] = uuid
		}
	}
}

// endException is called when a VM gets a name that a schedule may exclude for another VM. The name stays in
// Machines, because an extra backup is harmless and an empty list would mean all VMs.
func endException(b *pb.BackupSchedule, name string) {
	b.Except = slices.DeleteFunc(b.Except, func(excepted string) bool { return excepted == name })
	delete(b.Removed, name)
}

// addToSchedules restores the schedule entries of a VM that is added again, and removes exclusions that were
// made for other VMs of the same name.
func (d *Database) addToSchedules(c *pb.Command, g *pb.Group, uuid string) {
	if FormatOf(d.s) < IdentityFormat || g.Type != TypeVM {
		return
	}
	var doubtful *pb.BackupSchedule
	for _, name := range slices.Sorted(maps.Keys(d.s.BackupSchedules)) {
		b := d.s.BackupSchedules[name]
		switch was := b.Removed[g.Name]; {
		case !slices.Contains(b.Except, g.Name), was != "" && strings.EqualFold(was, uuid):
		case was == "" || uuid == "": // an earlier version removed the VM, or its settings could not be read
			doubtful = b
		default:
			endException(b, g.Name)
			d.event(c, b.Name, catalog.BackupScheduleSetExceptionDropped.With(b.Name, g.Name))
		}
		for _, former := range slices.Sorted(maps.Keys(b.Removed)) {
			if strings.EqualFold(b.Removed[former], uuid) {
				replace(b.Machines, former, g.Name)
				replace(b.Except, former, g.Name)
				delete(b.Removed, former)
			}
		}
		delete(b.Removed, g.Name)
		b.Machines, b.Except = slices.Compact(slices.Sorted(slices.Values(b.Machines))), slices.Compact(slices.Sorted(slices.Values(b.Except)))
	}
	if doubtful != nil && !isScheduled(d.s, g.Name) {
		d.event(c, g.Name, catalog.BackupUnscheduledExcluded.With(g.Name, doubtful.Name))
	}
}
