package member

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// VolumeOf returns the name of the volume that a file is on, or an empty string.
func (m *Member) VolumeOf(path string) string { return vm.VolumeOf(m.Server.Opt.StorageDir, path) }

// checkDiskVolume returns why this node cannot put a VM's disk on a volume other than that of its directory.
func (m *Member) checkDiskVolume(volume string) (err error) {
	m.Agent.ViewAfterHandovers(func(s *pb.State) {
		if _, err = VolumeFor(s, volume); err != nil {
			return
		}
		v := s.Volumes[volume]
		if err = cluster.Has(s, cluster.SizingFormat); err != nil {
			err = rpcerr.Refused(err)
		} else if v.Maintenance || v.Removing {
			err = rpcerr.Refused(catalog.VolumeClosed.Err(volume))
		} else {
			err = agent.NotDirect(volume, v.Status[m.ID.NodeID].GetState())
		}
	})
	return err
}

// TakesDisks reports whether a clone or a restored VM can have disks on a volume other than that of its directory.
func (m *Member) TakesDisks(volume string) bool { return m.checkDiskVolume(volume) == nil }

// ReachesDisks refuses an operation on the files of a VM if this node does not reach the volume of one of its annexed disks.
func (m *Member) ReachesDisks(p vm.Place) (err error) {
	m.Agent.ViewAfterHandovers(func(s *pb.State) {
		for _, d := range p.Annexed() {
			if v := s.Volumes[m.VolumeOf(d.Path)]; v != nil && err == nil {
				err = agent.NotDirect(v.Name, v.Status[m.ID.NodeID].GetState())
			}
		}
	})
	if err != nil {
		return catalog.DiskOnOtherVolume.Err(p.Name, err)
	}
	return nil
}

// mayChangeDisks refuses a change of an annexed disk whose volume this node does not reach, or that belongs to another VM too.
func (m *Member) mayChangeDisks(name, folder string, was, next vm.Settings, c changes.Change) error {
	touched := vm.Place{Settings: vm.Settings{Name: name}, Folder: folder}
	isIn := func(s vm.Settings) func(vm.Disk) bool {
		return func(d vm.Disk) bool { return slices.Contains(s.Disks, d) }
	}
	exclusive := true
	switch k := c.(type) {
	case changes.AddDisk:
		touched.Disks, exclusive = slices.DeleteFunc(slices.Clone(next.Disks), isIn(was)), k.Path != ""
	case changes.GrowDisk:
		touched.Disks, exclusive = slices.DeleteFunc(slices.Clone(next.Disks), isIn(was)), false
	case changes.RemoveDisk:
		if k.Delete {
			touched.Disks = slices.DeleteFunc(slices.Clone(was.Disks), isIn(next))
		}
	}
	if err := m.ReachesDisks(touched); err != nil || !exclusive || len(touched.Annexed()) == 0 {
		return err
	}
	users, unknown := m.Agent.MediaUsers()
	path := touched.Annexed()[0].Path
	if others := slices.DeleteFunc(users[path], func(user string) bool { return user == name }); len(others) > 0 {
		return rpcerr.Refused(catalog.DiskOfOtherVMs.Err(path, others[0]))
	} else if len(unknown) > 0 {
		return rpcerr.Refused(catalog.DiskMaybeOfOtherVM.Err(path, unknown[0]))
	}
	return nil
}

// PlaceOf returns the VM in a directory. Its settings are empty if they cannot be read.
func PlaceOf(folder string) vm.Place {
	settings, _ := vm.Load(folder)
	return vm.Place{Settings: settings, Folder: folder}
}

// DiscardAnnexed moves the annexed disks of a VM whose directory was deleted or replaced to the trashes of their volumes. A disk that
// any VM names now stays. The directory goes first, so that a crash never leaves a VM without its disks.
func (m *Member) DiscardAnnexed(old vm.Place) error {
	disks := old.Annexed()
	if len(disks) == 0 {
		return nil
	}
	if err := m.ReachesDisks(old); err != nil {
		return err
	}
	users, _ := m.Agent.MediaUsers()
	var errs []error
	for _, d := range disks {
		if _, err := os.Lstat(d.Path); errors.Is(err, fs.ErrNotExist) || len(users[d.Path]) > 0 {
			continue
		}
		e := diskEntry(old.Settings, d)
		e.WithMachine = true
		id, err := m.Agent.Discard(m.VolumeOf(d.Path), e, trash.Move(d.Path))
		if id == "" && err == nil {
			err = os.Remove(d.Path)
		}
		vm.PruneAnnex(d.Path)
		if err != nil {
			errs = append(errs, catalog.DiskNotRemoved.Err(d.Path, err))
		}
	}
	return errors.Join(errs...)
}

// Replaced finishes the replacement of the stopped VM old by the one that is in its directory now. Neither failure harms that VM.
func (m *Member) Replaced(ctx context.Context, old vm.Place) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	m.settleVolumes(ctx, old.Folder, nil)
	return m.DiscardAnnexed(old)
}

// settleVolumes leaves the VM in folder only the volumes that its settings and its process name. mc may be nil.
func (m *Member) settleVolumes(ctx context.Context, folder string, mc *vm.Machine) {
	settings, err := vm.Load(folder)
	if err != nil {
		return
	}
	all := []vm.Settings{settings}
	if mc != nil {
		all = append(all, mc.Settings())
	}
	if err := m.Agent.SetVolumes(ctx, settings.Name, all...); err != nil { // the VM's next start repeats it
		m.Log.Warn("cannot record the volumes of a VM's disks", zap.String("machine", settings.Name), zap.Error(err))
	}
}

// trashedAnnex finds the newest entry of an annexed disk that went to the trash with its VM.
func (m *Member) trashedAnnex(ctx context.Context, d vm.Disk) (entry Trashed, found bool, err error) {
	all, unreadable, _ := m.ListTrash(ctx, m.VolumeOf(d.Path)) // a volume that was removed has no entries
	if len(unreadable) > 0 {
		return entry, false, rpcerr.Refused(catalog.DiskNotRestorableNow.Err(d.Path, unreadable[0]))
	}
	for _, t := range slices.Backward(all) {
		if t.WithMachine && t.Disk.Path == d.Path {
			return t, true, nil
		}
	}
	return entry, false, nil
}

// LostAnnexed returns the paths of those annexed disks of a VM in the trash that ReviveAnnexed cannot bring back.
func (m *Member) LostAnnexed(ctx context.Context, p vm.Place) (lost []string, err error) {
	for _, d := range p.Annexed() {
		if _, err := os.Lstat(d.Path); err == nil {
			continue
		}
		_, found, err := m.trashedAnnex(ctx, d)
		if err != nil {
			return nil, err
		}
		if !found {
			lost = append(lost, d.Path)
		}
	}
	return lost, nil
}

// ReviveAnnexed moves the annexed disks of a VM in the trash back to their places, as far as the trashes still have them.
func (m *Member) ReviveAnnexed(ctx context.Context, p vm.Place) error {
	for _, d := range p.Annexed() {
		if _, err := os.Lstat(d.Path); err == nil {
			continue
		}
		entry, found, err := m.trashedAnnex(ctx, d)
		if err != nil {
			return err
		}
		if !found {
			continue // the restore warns of it
		}
		bin := m.Agent.Bin(entry.Volume)
		err = vm.MakeAnnex(d.Path)
		if err == nil {
			err = trash.Move(bin.Content(entry.ID))(d.Path)
		}
		if err != nil {
			return catalog.DiskRestoreFailed.Err(d.Path, err)
		}
		_ = bin.Forget(entry.ID) // a description without content expires
	}
	return nil
}

func diskEntry(s vm.Settings, d vm.Disk) trash.Entry {
	return trash.Entry{Kind: trash.Disk, Machine: s.Name, UUID: s.UUID, Tags: s.Tags, Disk: trash.DiskInfo{
		Path: d.Path, Format: d.Format, Bus: d.Bus, MaxIOPS: d.MaxIOPS, MaxThroughput: d.MaxThroughput, NoBackup: d.NoBackup,
		LogicalSectorSize: d.LogicalSectorSize, PhysicalSectorSize: d.PhysicalSectorSize,
	}}
}
