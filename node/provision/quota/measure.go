package quota

import (
	"context"
	"path/filepath"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources/vm"
	"quorate/resources/vm/overlay"
)

// SizeOf returns the size of a VM without checkpoints.
func SizeOf(s vm.Settings) Size {
	size := Size{MemoryMiB: s.MemoryMiB, CPUs: int64(s.CPUs)}
	for _, d := range s.Disks {
		if d.Bus != vm.Flash { // the firmware's variables would make every sum odd
			size.Disk += min(d.Size, maxValue)
		}
	}
	return size
}

// SizeIn returns the size of a VM with the checkpoints in its directory. A guest can fill each layer of its disks completely.
func SizeIn(ctx context.Context, folder string, s vm.Settings) Size {
	ctx, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	// A directory that cannot be read counts as one without checkpoints.
	files, _ := agent.Awaited(ctx, func() (overlay.Usage, error) { return overlay.Measure(folder) })
	size := SizeOf(s).capped()
	size.Disk *= int64(1 + len(files.Layers))
	for _, bytes := range files.States {
		size.Disk += bytes
	}
	return size
}

// measure returns the VMs that have a quota, and the one with the given name. Templates and VMs that are not highly available count.
func measure(ctx context.Context, m *member.Member, quotas []*pb.Quota, name string) (vms []machine) {
	var limited []string
	for _, q := range quotas {
		limited = append(limited, q.Tag)
	}
	inGroups := groupSizes(m)
	for _, p := range m.Agent.PlacesOnVolumes() {
		if p.Name != name && !cluster.HasTag(p.Tags, limited) {
			continue
		}
		size := SizeIn(ctx, p.Folder, p.Settings)
		if g, known := inGroups[p.Name]; known && g.volume == filepath.Base(filepath.Dir(p.Folder)) {
			delete(inGroups, p.Name)
			if g.holdsSize {
				size = size.atLeast(g.size)
			}
		}
		vms = append(vms, machine{p.Name, p.Tags, size})
	}
	for _, g := range inGroups {
		if g.name == name || cluster.HasTag(g.tags, limited) {
			vms = append(vms, g.machine)
		}
	}
	return vms
}

// groupSize is what the database knows of a highly available VM.
type groupSize struct {
	machine
	volume string
	// holdsSize is set while the VM runs or is saved. It then keeps its size, even if its settings were made smaller.
	holdsSize bool
}

func groupSizes(m *member.Member) map[string]groupSize {
	all := map[string]groupSize{}
	m.DB.View(func(s *pb.State) {
		for name, g := range s.Groups {
			if g.Type != cluster.TypeVM {
				continue
			}
			all[name] = groupSize{
				machine:   machine{name, append([]string(nil), g.Tags...), Size{MemoryMiB: int64(g.MemoryMib), CPUs: int64(g.Cpus)}},
				volume:    g.Volume,
				holdsSize: g.Desire == pb.Desire_DESIRE_STARTED || g.Saved != nil,
			}
		}
	})
	return all
}

// Usage is a quota with what the VMs of its tag take.
type Usage struct {
	Quota *pb.Quota
	Used  Size
	VMs   int
}

// List returns the usage of the quotas whose tags pass a filter, sorted by tag.
func List(ctx context.Context, m *member.Member, shows func(tag string) bool) (all []Usage) {
	var shown []*pb.Quota
	for _, q := range quotasOf(m) {
		if shows(q.Tag) {
			shown = append(shown, q)
		}
	}
	if len(shown) == 0 {
		return nil
	}
	vms := measure(ctx, m, shown, "")
	for _, q := range shown {
		used, count := usedBy(vms, q.Tag)
		all = append(all, Usage{q, used, count})
	}
	return all
}
