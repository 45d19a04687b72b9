package vms

import (
	"context"
	"os"
	"slices"

	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/member"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
)

// mayChangeDisks refuses a change of an annexed disk whose volume this node does not reach, or that belongs to another VM too.
func mayChangeDisks(m *member.Member, name, folder string, was, next vm.Settings, c changes.Change) error {
	touched := vm.Place{Name: name, Folder: folder}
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
	users, incomplete := m.Agent.FileUsers(name)
	path := touched.Annexed()[0].Path
	if others := users[path]; len(others) > 0 {
		return rpcerr.Refused(catalog.DiskOfOtherVMs.Err(path, others[0]))
	}
	return incomplete
}

// trashedAnnex finds the newest entry of an annexed disk that went to the trash with its VM.
func trashedAnnex(ctx context.Context, m *member.Member, d vm.Disk) (entry member.Trashed, found bool, err error) {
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

// lostAnnexed returns the paths of those annexed disks of a VM in the trash that reviveAnnexed cannot bring back.
func lostAnnexed(ctx context.Context, m *member.Member, p vm.Place) (lost []string, err error) {
	for _, d := range p.Annexed() {
		if _, err := os.Lstat(d.Path); err == nil {
			continue
		}
		_, found, err := trashedAnnex(ctx, m, d)
		if err != nil {
			return nil, err
		}
		if !found {
			lost = append(lost, d.Path)
		}
	}
	return lost, nil
}

// reviveAnnexed moves the annexed disks of a VM in the trash back to their places, as far as the trashes still have them.
func reviveAnnexed(ctx context.Context, m *member.Member, p vm.Place) error {
	for _, d := range p.Annexed() {
		if _, err := os.Lstat(d.Path); err == nil {
			continue
		}
		entry, found, err := trashedAnnex(ctx, m, d)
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
