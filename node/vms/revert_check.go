package vms

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/agent/checkpoint"
	"quorate/node/member"
	"quorate/node/preview"
	"quorate/node/provision/quota"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/resources/vm/overlay"
)

// revertSpace is the free space that a revert needs for each new overlay, and for the index, in bytes. An
// empty overlay has 192 KiB and 16 KiB for each TiB of its disk, and a volume allocates in units of up to 1 MiB.
const revertSpace = 2 << 20

// CheckRevert refuses what revertCheckpoint would refuse, and reports what would be lost.
func CheckRevert(ctx context.Context, m *member.Member, r *apipb.CheckpointRevertRequest) (*apipb.CheckpointRevertCheckResponse, error) {
	g, err := withCheckpoints(ctx, m, r.Name)
	if err != nil {
		return nil, err
	}
	to, err := checkpointNamed(g, r.Checkpoint)
	if err != nil {
		return nil, err
	}
	if err := checkRevert(ctx, m, g, to, &pb.CheckpointRevert{StayOff: r.StayOff, WithoutMemory: r.WithoutMemory}); err != nil {
		return nil, err
	}
	out := &apipb.CheckpointRevertCheckResponse{Checkpoint: to.Name, LosesMemory: g.Saved != nil || g.Desire == pb.Desire_DESIRE_STARTED}
	m.DB.View(func(s *pb.State) {
		if out.NotKept, out.CodedNotKept = messagepb.Split(cluster.RevertNotKept(s, g.Checkpoints)); out.NotKept == "" {
			out.TrashKeepMs = cluster.TrashKeep(s).Milliseconds()
		}
	})
	return out, nil
}

// checkRevert refuses a revert that would power a VM off, discard its state, and then fail.
func checkRevert(ctx context.Context, m *member.Member, g *pb.Group, to *pb.Checkpoint, k *pb.CheckpointRevert) error {
	folder := m.Agent.Folder(g.Volume, g.Folder)
	var problems []message.Text
	remedy := catalog.NothingChanged.With()
	err := inFolder(ctx, func(context.Context) error { return checkRevertFiles(m, g, to, folder) })
	var then vm.Settings
	if err == nil {
		then, err = revertedSettings(ctx, m, g, to, k)
	}
	switch {
	case err != nil:
		return err
	case to.Memory != nil && !k.WithoutMemory:
		problems, err = resumeProblems(ctx, m, g, to, folder)
		remedy = message.Concat(remedy, catalog.RevertWithoutMemoryAdvice.With(g.Name, to.Name))
	case g.Desire == pb.Desire_DESIRE_STARTED && !k.StayOff:
		problems = bootProblems(ctx, m, g, folder, then)
		remedy = message.Concat(remedy, catalog.StopFirstAdvice.With())
	}
	if len(problems) > 0 {
		return rpcerr.Refused(catalog.RevertCouldNotRun.Err(g.Name, to.Name, message.Join(problems, "; "), remedy))
	}
	return err
}

// checkRevertFiles refuses a revert whose layers are incomplete, or for whose new files there is no space.
func checkRevertFiles(m *member.Member, g *pb.Group, to *pb.Checkpoint, folder string) error {
	disks := checkpoint.DisksOf(folder, g.Checkpoints)
	for _, path := range disks.Paths(cluster.LayersOf(g.Checkpoints, to.Id)) {
		if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
			// A merge may just have removed the file.
			if now, _ := clusteredVM(m, g.Name); now.GetCheckpoints().GetRevision() == g.Checkpoints.Revision {
				return rpcerr.Refused(catalog.CheckpointFileMissing.Err(to.Name, g.Name, path))
			}
		}
	}
	need := int64(len(disks.All)+1) * revertSpace
	if free, err := m.Agent.Bin(g.Volume).AvailableFor(need); err == nil && free < need {
		return rpcerr.Refused(catalog.RevertNeedsSpace.Err(g.Volume, g.Name, need>>20, free>>10))
	}
	if err := m.Agent.PrepareTrash(g.Volume); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return nil
}

// resumeProblems lists why a VM's owner cannot resume from the memory of a checkpoint.
func resumeProblems(ctx context.Context, m *member.Member, g *pb.Group, to *pb.Checkpoint, folder string) ([]message.Text, error) {
	path := overlay.StatePath(folder, to.Id)
	then, err := agent.Awaited(ctx, func() (vm.Settings, error) { return vm.StateSettings(path) })
	if ctx.Err() != nil {
		return nil, err
	} else if err != nil {
		return []message.Text{catalog.CheckpointMemoryMissing.With(path)}, nil //nolint:nilerr // the problem says it
	}
	then.Name = g.Name
	place := vm.Place{Settings: then, Folder: folder}
	problems, err := m.Agent.StartProblems(ctx, place, to.Memory.By, g.Owner)
	if err != nil {
		return nil, catalog.ResumeUnchecked.Err(g.Name, err)
	}
	if other, shared, err := m.SharedWithOthers(place, g.Name); err != nil {
		return nil, err
	} else if other != "" {
		problems = append(problems, catalog.CheckpointIdentityTaken.With(shared, other))
	}
	if len(problems) > 0 {
		return problems, nil
	}
	info := vm.StateInfo{Size: to.Memory.Size, CRC32C: to.Memory.Crc32C}
	intact, err := agent.Awaited(ctx, func() (bool, error) { return info.Matches(path), nil })
	if err == nil && !intact {
		problems = append(problems, catalog.CheckpointMemoryDamaged.With(path))
	}
	return problems, err
}

// bootProblems lists the known reasons why a VM's owner cannot start it after a revert. then is from revertedSettings.
func bootProblems(ctx context.Context, m *member.Member, g *pb.Group, folder string, then vm.Settings) (problems []message.Text) {
	s, err := agent.Awaited(ctx, func() (vm.Settings, error) { return vm.Load(folder) })
	if err != nil {
		return []message.Text{catalog.SettingsUnreadable.With(strings.TrimPrefix(err.Error(), "vm: "))}
	}
	for _, had := range g.Checkpoints.Disks {
		if !slices.ContainsFunc(s.Disks, func(d vm.Disk) bool { return d.Path == had.Path }) {
			problems = append(problems, catalog.SettingsLackDisk.With(had.Path))
		}
	}
	if then.Name != "" {
		if !slices.Equal(then.Networks, s.Networks) { // a NIC that comes back may have left its MAC address to another VM
			if other, shared, err := m.SharedWithOthers(vm.Place{Settings: then, Folder: folder}, g.Name); err != nil {
				problems = append(problems, message.OfError(err))
			} else if other != "" {
				problems = append(problems, catalog.CheckpointIdentityTaken.With(shared, other))
			}
		}
		s = then
	}
	s.ISO = "" // a VM with checkpoints starts without a missing ISO image
	place := vm.Place{Settings: s, Folder: folder}
	more, _ := m.Agent.StartProblems(ctx, place, nil, g.Owner) // if the node does not respond, the revert itself reports that
	return append(problems, more...)
}

// revertedSettings returns the settings that a revert brings back, and checks them against the quotas. They are empty if the VM's
// present ones cannot be read.
func revertedSettings(ctx context.Context, m *member.Member, g *pb.Group, to *pb.Checkpoint, k *pb.CheckpointRevert) (vm.Settings, error) {
	folder := m.Agent.Folder(g.Volume, g.Folder)
	both, err := agent.Awaited(ctx, func() (both [2]vm.Settings, _ error) {
		now, err := vm.Load(folder)
		if err != nil {
			return both, nil //nolint:nilerr // a VM that is to start reports that
		}
		text, err := overlay.SettingsOf(folder, to.Id)
		if volume, id, restores := strings.Cut(k.Trash, "/"); restores {
			text, err = overlay.ExportedSettings(m.Agent.Bin(volume).Content(id))
		}
		return [2]vm.Settings{now, changes.Reverted(folder, now, text)}, err
	})
	now, then := both[0], both[1]
	preview.Add(ctx, settingEffects(g.Name, now, then)...)
	if err == nil && (then.MemoryMiB > now.MemoryMiB || then.CPUs > now.CPUs) {
		err = quota.Admit(ctx, quota.Demand{Machine: g.Name, Tags: then.Tags, Size: quota.SizeOf(then)})
	}
	return then, err
}
