package api

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member"
	"quorate/node/provision/quota"
	"quorate/node/vms"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/resources/vm/overlay"
)

// checkQuota refuses the requests that say themselves by how much a VM grows. Clones and restores learn that in their handlers, and
// call quota.Admit there.
func (c *tagChecker) checkQuota(ctx context.Context, request any) error {
	limited := false
	c.m.DB.View(func(s *pb.State) { limited = len(s.Quotas) > 0 })
	if !limited {
		return nil
	}
	switch r := request.(type) {
	case *apipb.VmCreateRequest:
		size := quota.Size{MemoryMiB: r.MemoryMib, CPUs: int64(r.Cpus), Disk: r.DiskSize}
		return quota.Admit(ctx, quota.Demand{Machine: r.Name, Tags: trimmed(r.Hardware.GetTags()), Size: size})
	case *apipb.VmChangeRequest:
		return c.admitChange(ctx, r)
	case *apipb.CheckpointCreateRequest:
		return c.admitCheckpoint(ctx, r)
	case *apipb.CheckpointRevertRequest:
		return c.admitRevert(ctx, r)
	case *apipb.GroupSetRequest:
		priority, err := cluster.ParsePriority(r.GetPriority())
		if g := groupOf(c.m, r.Name); err == nil && priority != g.GetPolicy().GetPriority() {
			return quota.CheckPriority(c.m, r.Name, g.GetTags(), priority)
		}
	}
	return nil
}

func trimmed(texts []string) (out []string) {
	for _, text := range texts {
		out = append(out, strings.TrimSpace(text))
	}
	return out
}

func groupOf(m *member.Member, name string) (g *pb.Group) {
	m.DB.View(func(s *pb.State) { g = proto.CloneOf(s.Groups[name]) })
	return g
}

func (c *tagChecker) admitChange(ctx context.Context, r *apipb.VmChangeRequest) error {
	volume, err := c.m.Find(r.Name, "")
	if err != nil {
		return err
	}
	settings, err := c.m.SettingsIn(ctx, c.m.Agent.Folder(volume, r.Name))
	if err != nil {
		return err
	}
	demand := quota.Demand{Machine: r.Name}
	switch change := r.Change.(type) {
	case *apipb.VmChangeRequest_Set:
		demand.Size = quota.Size{MemoryMiB: change.Set.GetMemoryMib(), CPUs: int64(change.Set.GetCpus())}
		had := func(tag string) bool { return cluster.HasTag(settings.Tags, []string{tag}) }
		demand.Tags = slices.DeleteFunc(trimmed(change.Set.GetTags().GetAll()), had)
	case *apipb.VmChangeRequest_AddDisk:
		demand.AddedDisk = change.AddDisk.Size
	case *apipb.VmChangeRequest_GrowDisk:
		disk, _ := changes.DiskNamed(settings, change.GrowDisk.Disk)
		demand.AddedDisk = change.GrowDisk.Size - disk.Size
	}
	if g := groupOf(c.m, r.Name); g != nil {
		if err := quota.CheckPriority(c.m, r.Name, demand.Tags, g.Policy.GetPriority()); err != nil {
			return err
		}
	}
	if demand.Size == (quota.Size{}) && len(demand.Tags) == 0 && demand.AddedDisk <= 0 {
		return nil
	}
	return quota.Admit(ctx, demand)
}

// admitCheckpoint reserves the space that the guest can fill after a checkpoint.
func (c *tagChecker) admitCheckpoint(ctx context.Context, r *apipb.CheckpointCreateRequest) error {
	if groupOf(c.m, r.Name) == nil {
		return rpcerr.NotFound(catalog.NoHighlyAvailableVM.Err(r.Name))
	}
	settings, err := c.m.SettingsIn(ctx, c.m.Agent.HomeOf(r.Name))
	if err != nil {
		return refuseUnmeasured(r.Name, err)
	}
	added := quota.SizeOf(settings).Disk
	if r.Memory {
		added += settings.MemoryMiB << 20
	}
	return quota.Admit(ctx, quota.Demand{Machine: r.Name, AddedDisk: added})
}

func refuseUnmeasured(name string, cause error) error {
	return rpcerr.Refused(catalog.QuotaUnchecked.Err(name, cause))
}

// admitRevert reserves the memory and the vCPUs with which a VM resumes from a checkpoint.
func (c *tagChecker) admitRevert(ctx context.Context, r *apipb.CheckpointRevertRequest) error {
	if r.WithoutMemory {
		return nil
	}
	plan, err := vms.CheckRevert(ctx, c.m, r)
	if err != nil {
		return err
	}
	r.Checkpoint = plan.Checkpoint // so that the handler finds no other
	all := groupOf(c.m, r.Name).GetCheckpoints().GetList()
	i := slices.IndexFunc(all, func(cp *pb.Checkpoint) bool { return cp.Name == plan.Checkpoint && !cp.Deleted })
	if i < 0 || all[i].Memory == nil {
		return nil
	}
	reading, cancel := context.WithTimeout(ctx, agent.SettingsRead)
	defer cancel()
	path := overlay.StatePath(c.m.Agent.HomeOf(r.Name), all[i].Id)
	then, err := agent.Awaited(reading, func() (vm.Settings, error) { return vm.StateSettings(path) })
	if err != nil {
		return refuseUnmeasured(r.Name, err)
	}
	return quota.Admit(ctx, quota.Demand{Machine: r.Name, Size: quota.Size{MemoryMiB: then.MemoryMiB, CPUs: int64(then.CPUs)}})
}
