package agent

import (
	"context"
	"slices"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/message"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

// DiskVolumes returns the volumes of the disks outside a VM's directory, for all these settings together.
func (a *Agent) DiskVolumes(all ...vm.Settings) (names []string) {
	a.DB.View(func(s *pb.State) {
		for _, settings := range all {
			for _, d := range settings.Disks {
				if name := vm.VolumeOf(a.Server.Opt.StorageDir, d.Path); s.Volumes[name] != nil {
					names = append(names, name)
				}
			}
		}
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// ClaimVolumes commits that a VM has disks on the volumes in these settings. No process may open such a disk earlier, because a
// takeover waits for the fence only on the committed volumes.
func (a *Agent) ClaimVolumes(ctx context.Context, name string, all ...vm.Settings) error {
	return a.proposeVolumes(ctx, &pb.GroupVolumes{Name: name, Volumes: a.DiskVolumes(all...), Keep: true})
}

// SetVolumes is ClaimVolumes, and also releases all other volumes. The caller ensures that no process of the VM uses or opens them.
func (a *Agent) SetVolumes(ctx context.Context, name string, all ...vm.Settings) error {
	return a.proposeVolumes(ctx, &pb.GroupVolumes{Name: name, Volumes: a.DiskVolumes(all...)})
}

func (a *Agent) proposeVolumes(ctx context.Context, k *pb.GroupVolumes) error {
	a.DB.View(func(s *pb.State) {
		g := s.Groups[k.Name]
		isNew := func(name string) bool { return !slices.Contains(g.DiskVolumes, name) }
		if g != nil && (slices.ContainsFunc(k.Volumes, isNew) || !k.Keep && len(k.Volumes) != len(g.DiskVolumes)) {
			k.Epoch = g.Epoch
		}
	})
	if k.Epoch == 0 {
		return nil
	}
	_, err := a.Propose(ctx, &pb.Command{Kind: &pb.Command_GroupVolumes{GroupVolumes: k}})
	if localdb.IsRefused(err) {
		return message.OfError(err).Err() // unlike other refusals, this one fails a start
	}
	return err
}
