package cluster

import (
	"fmt"
	"path"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/message/messagepb"
)

type (
	// MoveStorage copies the directory of a VM to another volume, and switches the VM to it.
	// It first commits that it begins. A move that has already begun was interrupted.
	MoveStorage struct {
		Group, Folder, From, To string
		Move, Epoch             uint64
		// Bandwidth is the limit of the copy, in bytes per second; 0: no limit.
		Bandwidth uint64
		// OneDisk is true if only the disk in the group's StorageMove moves.
		OneDisk bool
	}
	// CleanStorage tells the running VM how its storage move ended, removes the unused directory, and reports
	// that. If that directory's volume is not Reached, the directory is recorded as a leftover; before
	// TaskFormat the move waits for the volume instead.
	CleanStorage struct {
		Group, Volume, Folder string
		Move                  uint64
		Reached               bool
	}
)

// Lane implements Action. All actions of one storage move share a lane: if the move has begun and no action
// of the lane is in progress, the move was interrupted.
func (a MoveStorage) Lane() string { return storageLane(a.Group) }

// Lane implements Action.
func (a CleanStorage) Lane() string { return storageLane(a.Group) }

func storageLane(group string) string { return Report{What: storageReport(group)}.Lane() }

func storageReport(group string) string { return "storage/" + group }

// storageActions returns the owner's actions for a group's storage move. m is the VM's process if here is
// true.
func storageActions(s *pb.State, l Local, g *pb.Group, m LocalMachine, here bool) []Action {
	mv := activeStorageMove(g)
	if mv == nil || m.Hung {
		return nil
	}
	if mv.Step == pb.StorageStep_STORAGE_STEP_COPYING {
		return copyStorage(s, l, g, mv, here && (m.Running || m.Paused == "io-error" && isFullFor(s, g)), !here && isStopped(g))
	}
	if CaptureOpen(g) && FormatOf(s) >= TaskFormat {
		return nil // the backup is being interrupted
	}
	left := leftoverVolume(mv)
	if v := s.Volumes[left]; v == nil || v.Removing {
		return []Action{Report{What: storageReport(g.Name), Command: StorageEnded(g.Name, mv.Id)}}
	}
	return []Action{CleanStorage{Group: g.Name, Volume: left, Folder: g.Folder, Move: mv.Id, Reached: l.Lease && Usable(l, left)}}
}

// isFullFor reports whether the volume of a VM is full, so that it may move although it is paused. Earlier formats refuse that.
func isFullFor(s *pb.State, g *pb.Group) bool {
	return FormatOf(s) >= TaskFormat && s.Volumes[g.Volume].GetFull()
}

// hasMovableProcess reports whether a VM runs, or is paused on a full volume.
func hasMovableProcess(s *pb.State, g *pb.Group) bool {
	state := g.Status.GetState()
	return g.Desire == pb.Desire_DESIRE_STARTED && g.Status.GetEpoch() == g.Epoch &&
		(state == pb.GroupState_GROUP_STATE_ONLINE || state == pb.GroupState_GROUP_STATE_PAUSED && isFullFor(s, g))
}

func copyStorage(s *pb.State, l Local, g *pb.Group, mv *pb.StorageMove, running, off bool) []Action {
	move := MoveStorage{Group: g.Name, Folder: g.Folder, From: mv.From, To: mv.To, Move: mv.Id, Epoch: g.Epoch, Bandwidth: mv.Bandwidth}
	move.OneDisk = mv.Disk != ""
	switch {
	case mv.Begun:
		return []Action{
			Report{What: storageReport(g.Name), Command: StorageFailed(g.Name, mv.Id, catalog.ClusterdStoppedInCopy.With())},
		}
	case !running && !off, !l.Lease, !Usable(l, mv.From), !Usable(l, mv.To), staysQueued(s, g, opStorageMove):
		return nil // the condition may be temporary
	}
	return []Action{move}
}

// StorageFailed returns the command that cancels a move.
func StorageFailed(group string, move uint64, reason message.Text) *pb.Command {
	return &pb.Command{Kind: &pb.Command_StorageMoveFail{StorageMoveFail: &pb.StorageMoveFail{
		Group: group, Id: move, Reason: reason.String(),
		CodedReason: messagepb.Of(reason),
	}}}
}

// StorageShared returns the command after which backups can run beside a move.
func StorageShared(group string, move uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_StorageMoveBegin{StorageMoveBegin: &pb.StorageMoveBegin{Group: group, Id: move, Shared: true}}}
}

// StorageFinishing returns the command after which the settings of a VM do not change until its move has switched or failed.
// It interrupts a backup.
func StorageFinishing(group string, move uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_StorageMoveBegin{StorageMoveBegin: &pb.StorageMoveBegin{Group: group, Id: move, Finishing: true}}}
}

// StorageEnded returns the command that reports a move as cleaned up.
func StorageEnded(group string, move uint64) *pb.Command {
	return &pb.Command{Kind: &pb.Command_StorageMoveEnd{StorageMoveEnd: &pb.StorageMoveEnd{Group: group, Id: move}}}
}

// DiskCopyPath returns the hidden file to which a move copies its disk, in the notation of the VM's settings.
func DiskCopyPath(m *pb.StorageMove) string {
	return path.Join(path.Dir(m.MovedDisk), fmt.Sprintf(".%s.move-%d", path.Base(m.MovedDisk), m.Id))
}

// UnusedDiskFile returns the file that the move of a disk leaves to be removed. It is empty for the move of a directory.
func UnusedDiskFile(m *pb.StorageMove) string {
	if m.Moved || m.Disk == "" {
		return m.Disk
	}
	return DiskCopyPath(m)
}
