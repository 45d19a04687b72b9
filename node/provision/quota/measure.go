package quota

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/resources"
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
func SizeIn(ctx context.Context, folder string, s vm.Settings) (Size, error) {
	ctx, cancel := context.WithTimeout(ctx, agent.ReadTimeout)
	defer cancel()
	files, err := agent.Awaited(ctx, func() (overlay.Usage, error) { return overlay.Measure(folder) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Size{}, rpcerr.Refused(catalog.SizeOfVMUnknown.Err(s.Name))
	}
	size := SizeOf(s).capped()
	size.Disk *= int64(1 + len(files.Layers))
	for _, bytes := range files.States {
		size.Disk += bytes
	}
	return size, nil
}

// measure returns the VMs that have a quota, and the one with the given name. Templates and VMs that are not highly available count.
func measure(ctx context.Context, m *member.Member, quotas []*pb.Quota, name string) (vms []machine, err error) {
	inventory := m.Agent.Inventory()
	if err := inventory.CheckVolumes(); err != nil {
		return nil, err
	}
	var limited []string
	for _, q := range quotas {
		limited = append(limited, q.Tag)
	}
	inGroups := groupSizes(m)
	for _, p := range inventory.Places {
		if p.Name != name && !cluster.HasTag(p.Tags, limited) {
			continue
		}
		size, err := SizeIn(ctx, p.Folder, p.Settings)
		if err != nil {
			return nil, err
		}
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
	return vms, nil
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
func List(ctx context.Context, m *member.Member, shows func(tag string) bool) ([]Usage, error) {
	return usageOf(ctx, m, slices.DeleteFunc(quotasOf(m), func(q *pb.Quota) bool { return !shows(q.Tag) }))
}

// Set changes a quota, and returns its usage. It changes nothing if the usage cannot be measured.
func Set(ctx context.Context, m *member.Member, set *pb.Quota) (Usage, error) {
	usage, err := usageOf(ctx, m, []*pb.Quota{set})
	if err != nil {
		return Usage{}, err
	}
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_QuotaSet{QuotaSet: set}}); err != nil {
		return Usage{}, err
	}
	for _, q := range quotasOf(m) {
		if resources.SameLabel(q.Tag, set.Tag) {
			usage[0].Quota = q
			return usage[0], nil
		}
	}
	return Usage{}, rpcerr.Refused(catalog.QuotaRemovedMeanwhile.Err(set.Tag))
}

func usageOf(ctx context.Context, m *member.Member, quotas []*pb.Quota) (all []Usage, err error) {
	if len(quotas) == 0 {
		return nil, nil
	}
	vms, err := measure(ctx, m, quotas, "")
	if err != nil {
		return nil, err
	}
	for _, q := range quotas {
		used, count := usedBy(vms, q.Tag)
		all = append(all, Usage{q, used, count})
	}
	return all, nil
}
