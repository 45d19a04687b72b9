// Package quota keeps the users who have rights by tag within the quotas of their VMs' tags.
//
// A handler calls Admit before it lets a VM grow. The sizes of VMs are in their settings on the volumes, where an operation shows
// only at its end. So Admit first commits a reservation, and then counts the settings together with all earlier reservations. Calls
// through different nodes thus cannot both take the last of a quota.
//
// Caveats: on a volume that this node cannot read, only the memory and the vCPUs of highly available VMs are counted.
package quota

import (
	"cmp"
	"fmt"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

// Size is what VMs take of a quota.
type Size struct {
	MemoryMiB, CPUs int64
	// Disk is the space in bytes that the guests can fill without another request.
	Disk int64
}

// maxValue caps each part of a VM's size, so that no sum overflows. It is 512 TiB as bytes, above what a volume holds.
const maxValue = 1 << 49

func (s Size) capped() Size {
	within := func(n int64) int64 { return min(max(n, 0), maxValue) }
	return Size{within(s.MemoryMiB), within(s.CPUs), within(s.Disk)}
}

func (s Size) atLeast(other Size) Size {
	return Size{max(s.MemoryMiB, other.MemoryMiB), max(s.CPUs, other.CPUs), max(s.Disk, other.Disk)}
}

// machine is a VM as quotas count it.
type machine struct {
	name string
	tags []string
	size Size
}

// withReservations returns the VMs as they are at most when the reserved operations have ended.
func withReservations(vms []machine, reservations []*pb.QuotaReservation) []machine {
	vms = slices.Clone(vms)
	for _, r := range reservations {
		i := slices.IndexFunc(vms, func(m machine) bool { return m.name == r.Machine })
		if i < 0 {
			i = len(vms)
			vms = append(vms, machine{name: r.Machine})
		}
		vms[i].tags = slices.Concat(vms[i].tags, r.Tags)
		vms[i].size = vms[i].size.atLeast(Size{r.MemoryMib, r.Cpus, r.Disk})
		vms[i].size.Disk += r.AddedDisk
	}
	return vms
}

// usedBy returns the total size and the number of the VMs with a tag.
func usedBy(vms []machine, tag string) (used Size, count int) {
	for _, m := range vms {
		if cluster.HasTag(m.tags, []string{tag}) {
			size := m.size.capped()
			used = Size{used.MemoryMiB + size.MemoryMiB, used.CPUs + size.CPUs, used.Disk + size.Disk}
			count++
		}
	}
	return used, count
}

// check refuses a reservation that takes the VMs of a tag above its quota, or further above it. before includes the earlier reservations.
func check(quotas []*pb.Quota, before []machine, r *pb.QuotaReservation) error {
	after := withReservations(before, []*pb.QuotaReservation{r})
	mib := func(n int64) string { return message.SizeText(min(n, maxValue>>10) << 20) }
	count := func(n int64) string { return fmt.Sprint(n) }
	for _, q := range quotas {
		was, _ := usedBy(before, q.Tag)
		will, _ := usedBy(after, q.Tag)
		exceeded := func(what message.Text, limit, was, will int64, text func(int64) string) error {
			if limit == 0 || will <= limit || will == was {
				return nil
			}
			return catalog.QuotaExceeded.Err(r.Machine, text(will-was), what, q.Tag, text(limit), text(was))
		}
		if err := cmp.Or(
			exceeded(catalog.NounMemory.With(), q.GetMemoryMib(), was.MemoryMiB, will.MemoryMiB, mib),
			exceeded(catalog.NounVcpus.With(), q.GetCpus(), was.CPUs, will.CPUs, count),
			exceeded(catalog.NounDiskSpace.With(), q.GetDisk(), was.Disk, will.Disk, message.SizeText),
		); err != nil {
			return err
		}
	}
	return nil
}

// priorityOrder has the priorities from the lowest to the highest.
var priorityOrder = []pb.Priority{
	pb.Priority_PRIORITY_NO_AUTO_START, pb.Priority_PRIORITY_LOW, pb.Priority_PRIORITY_MEDIUM, pb.Priority_PRIORITY_HIGH,
}

// strictestPriority returns the quota of these tags with the lowest limit below a priority, or nil if all allow that priority.
func strictestPriority(quotas []*pb.Quota, tags []string, priority pb.Priority) (strictest *pb.Quota) {
	for _, q := range quotas {
		if q.Priority != nil && cluster.HasTag(tags, []string{q.Tag}) &&
			slices.Index(priorityOrder, *q.Priority) < slices.Index(priorityOrder, priority) {
			strictest, priority = q, *q.Priority
		}
	}
	return strictest
}
