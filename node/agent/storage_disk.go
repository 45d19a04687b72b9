package agent

import (
	"context"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

// The move of one disk takes the steps of a storage move. Its destination is a vm.DiskMove, and its process mirrors only that disk.

// diskMove describes the move of a disk that a group records.
func (v *storageMoves) diskMove(g *pb.Group) vm.DiskMove {
	mv := g.StorageMove
	return vm.DiskMove{
		Folder: v.home(g.Volume, g.Folder), From: mv.Disk, To: mv.MovedDisk, Copy: cluster.DiskCopyPath(mv), Bandwidth: int64(mv.Bandwidth),
	}
}

func (v *storageMoves) prepareDisk(act cluster.MoveStorage, mc Machine, progress func(int64)) (Home, Machine, error) {
	var g *pb.Group
	v.a.DB.View(func(s *pb.State) { g = proto.CloneOf(s.Groups[act.Group]) })
	if g.GetStorageMove().GetId() != act.Move {
		return nil, nil, catalog.StorageMoveHasEnded.Err(act.Move, act.Group)
	}
	move := v.diskMove(g)
	move.Copied = progress
	if err := move.Check(); err != nil { // the disks may have been changed while the move was waiting
		return nil, nil, err
	}
	return move, forOneDisk(mc, move, act.Move), nil
}

// oneDisk is a Machine whose methods for mirrors apply to one disk.
type oneDisk struct {
	*vm.Machine
	move vm.DiskMove
	id   uint64
}

// forOneDisk returns a process that is nil or not QEMU's unchanged.
func forOneDisk(mc Machine, move vm.DiskMove, id uint64) Machine {
	if process, is := mc.(*vm.Machine); is {
		return oneDisk{process, move, id}
	}
	return mc
}

// Mirror implements Machine.
func (d oneDisk) Mirror(ctx context.Context, _ string, _ uint64, _ int64) error {
	return d.MirrorDisk(ctx, d.move, d.id)
}

// Mirrored implements Machine.
func (d oneDisk) Mirrored(ctx context.Context) (copied, total int64, equal bool, err error) {
	return d.DiskMirrored(ctx)
}

// EndMirror implements Machine.
func (d oneDisk) EndMirror(ctx context.Context, _ uint64, lives string) error {
	return d.EndDiskMirror(ctx, d.move, d.id, lives != "")
}

// adoptDisk writes the committed path of a moved disk to its VM's directory, if that may not have been done yet.
func (v *storageMoves) adoptDisk(name string) error {
	var move vm.DiskMove
	v.a.DB.View(func(s *pb.State) {
		if g := s.Groups[name]; cluster.StorageLeft(g) && g.StorageMove.Moved && g.StorageMove.Disk != "" {
			move = v.diskMove(g)
		}
	})
	if move.From == "" {
		return nil
	}
	const poll = 10 * time.Millisecond
	for !v.adopting.Begin(name) { // a start runs beside the cleanup
		if err := v.a.sleep(v.a.Ctx, poll); err != nil {
			return err
		}
	}
	defer v.adopting.End(name)
	return move.Adopt()
}

// releaseVolumes leaves a VM only the volumes that its settings and its process name.
func (v *storageMoves) releaseVolumes(ctx context.Context, name string) error {
	settings, err := vm.Load(v.a.HomeOf(name))
	if err != nil {
		return err
	}
	all := []vm.Settings{settings}
	if mc := v.a.Machine(name); mc != nil && !mc.Gone() {
		all = append(all, mc.Settings())
	}
	return v.a.SetVolumes(ctx, name, all...)
}

// removeFiles removes what a move has left. A file that a VM has been given since stays. isLate means that the move has ended, perhaps
// long ago: the file then also waits for the volumes whose VMs cannot be read.
func (v *storageMoves) removeFiles(left cluster.RemoveLeftover, isLate bool) error {
	folder := v.home(left.Volume, left.Folder)
	if left.File == "" {
		return v.a.World.Machines.RemoveHome(folder, left.Move)
	}
	path := left.File
	if !filepath.IsAbs(path) {
		path = filepath.Join(folder, path)
	}
	switch users, incomplete := v.a.FileUsers(""); {
	case len(users[path]) > 0:
		return nil
	case isLate && incomplete != nil:
		return incomplete
	}
	return vm.RemoveDiskFile(path)
}
