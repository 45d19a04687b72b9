package agent

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/host/qemu/qemucaps"
	"quorate/host/qemu/qmp"
	"quorate/internal/catalog"
	"quorate/internal/hold"
	"quorate/internal/message"
	"quorate/node/localdb"
	"quorate/resources/vm"
)

const (
	// storageInterval is the interval at which a mirror's progress is polled.
	storageInterval = 200 * time.Millisecond
	// switchRetry is the delay before a switch with an unknown outcome is proposed again.
	switchRetry = 100 * time.Millisecond
	// removeTimeout is how long a move waits for the removal of the unused copy, before it leaves that for later.
	removeTimeout = 20 * time.Second
)

// storageMoves runs this node's storage moves one at a time, because concurrent copies would only slow each
// other down.
type storageMoves struct {
	a *Agent
	// turn is closed when the move in progress ends. It is nil if no move is in progress.
	turn chan struct{}

	mu     sync.Mutex
	copies map[string]*copied // by VM
	// holding contains the VMs whose disk I/O is blocked for a switch. No other action touches them.
	holding map[string]bool
	// adopting has the VMs whose settings are getting the new path of a disk.
	adopting Lanes
}

// copied is the progress of a copy, in bytes.
type copied struct {
	move        uint64
	done, total int64
}

func newStorageMoves(a *Agent) *storageMoves {
	return &storageMoves{a: a, copies: map[string]*copied{}, holding: map[string]bool{}}
}

// held returns the VMs whose disk I/O is blocked for a switch.
func (v *storageMoves) held() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []string
	for name := range v.holding {
		out = append(out, name)
	}
	return out
}

// Progress returns the progress of a storage move, or zeros if this node is not copying it.
func (v *storageMoves) Progress(name string, move uint64) (done, total int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.copies[name]; c != nil && c.move == move {
		return c.done, c.total
	}
	return 0, 0
}

func (v *storageMoves) updateProgress(name string, change func(*copied)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.copies[name]; c != nil {
		change(c)
	}
}

// queue waits until no other move is in progress. The caller must call done when its move ends.
func (v *storageMoves) queue(ctx context.Context) (done func(), err error) {
	for {
		v.mu.Lock()
		before := v.turn
		if before == nil {
			mine := make(chan struct{})
			v.turn = mine
			v.mu.Unlock()
			return func() {
				v.mu.Lock()
				defer v.mu.Unlock()
				v.turn = nil
				close(mine)
			}, nil
		}
		v.mu.Unlock()
		if err := v.a.waitClosed(ctx, before); err != nil {
			return nil, err
		}
	}
}

// move moves a VM's directory to another volume. A failed move is rolled back.
func (v *storageMoves) move(ctx context.Context, act cluster.MoveStorage) error {
	wanted, end := v.whileWanted(ctx, act)
	defer end()
	done, err := v.queue(wanted) // a move that is cancelled while it waits must free the VM's lane
	if err != nil {
		return nil //nolint:nilerr // the move was cancelled
	}
	defer done()
	if _, err := v.a.Propose(ctx, &pb.Command{
		Kind: &pb.Command_StorageMoveBegin{StorageMoveBegin: &pb.StorageMoveBegin{Group: act.Group, Id: act.Move}},
	}); err != nil {
		return err
	}
	v.mu.Lock()
	v.copies[act.Group] = &copied{move: act.Move}
	v.mu.Unlock()
	defer func() {
		v.mu.Lock()
		delete(v.copies, act.Group)
		v.mu.Unlock()
	}()
	began := v.a.now()
	err = v.copyAndSwitch(ctx, wanted, act)
	v.a.Log.Info("storage move ended", zap.String("machine", act.Group), zap.String("from", act.From), zap.String("to", act.To),
		zap.Duration("took", v.a.since(began)), zap.Error(err))
	if err == nil || ctx.Err() != nil {
		return err // after a cancellation, the next clusterd finds the move in progress
	}
	_, err = v.a.Propose(ctx, cluster.StorageFailed(act.Group, act.Move, message.OfError(err)))
	return err
}

// whileWanted returns a context that ends when the move is cancelled.
func (v *storageMoves) whileWanted(ctx context.Context, act cluster.MoveStorage) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	v.a.spawn(func() {
		for ctx.Err() == nil {
			next := v.a.DB.Next()
			v.a.DB.View(func(s *pb.State) {
				if mv := s.Groups[act.Group].GetStorageMove(); mv.GetId() != act.Move || mv.Step != pb.StorageStep_STORAGE_STEP_COPYING {
					cancel(catalog.CancelledBecause.Err(mv.GetCodedReason().Text(mv.GetReason())))
				}
			})
			_ = v.a.waitClosed(ctx, next)
		}
	})
	return ctx, func() { cancel(nil) }
}

func (v *storageMoves) copyAndSwitch(ctx, wanted context.Context, act cluster.MoveStorage) error {
	if err := v.awaitBackupEnd(wanted, act.Group); err != nil {
		return causeOr(wanted, err)
	}
	to := v.home(act.To, act.Folder)
	home, mc, err := v.prepare(wanted, act)
	if err != nil {
		return err
	}
	if mc == nil {
		size, _ := home.DataSize() // Make reports the error
		v.updateProgress(act.Group, func(c *copied) { c.total = size })
		v.allowBackups(wanted, act)
	}
	if err := home.Make(wanted, mc != nil); err != nil {
		return causeOr(wanted, err)
	}
	if mc == nil {
		if err := v.finish(wanted, act, home); err != nil {
			return causeOr(wanted, err)
		}
		return v.commit(ctx, act)
	}
	err = v.mirror(wanted, act, mc, to)
	if err == nil {
		err = v.finish(wanted, act, home)
	}
	switch {
	case err == nil:
	case mc.Gone():
		return catalog.VMProcessExited.Err()
	case errors.Is(err, qmp.ErrClosed) || errors.Is(err, syscall.ECONNREFUSED):
		return catalog.VMProcessExited.Err() // the monitor closes just before Gone reports the exit
	default:
		return causeOr(wanted, err) // the cleanup stops the mirror, after any concurrent backup has ended
	}
	return v.switchOver(ctx, act, mc, to)
}

// prepare returns the destination of a move, and the VM's process or nil.
func (v *storageMoves) prepare(ctx context.Context, act cluster.MoveStorage) (Home, Machine, error) {
	mc := v.a.Machine(act.Group)
	progress := func(n int64) { v.updateProgress(act.Group, func(c *copied) { c.done += n }) }
	if act.OneDisk {
		return v.prepareDisk(act, mc, progress)
	}
	home, err := v.a.World.Machines.NewHome(ctx, v.home(act.From, act.Folder), v.home(act.To, act.Folder), act, mc, progress)
	return home, mc, err
}

// awaitBackupEnd waits until a backup that the start of the move interrupted has been cleaned up.
func (v *storageMoves) awaitBackupEnd(ctx context.Context, name string) error {
	for {
		next, open := v.a.DB.Next(), false
		v.a.DB.View(func(s *pb.State) { open = cluster.CaptureOpen(s.Groups[name]) })
		if !open {
			return nil
		}
		if err := v.a.waitClosed(ctx, next); err != nil {
			return err
		}
	}
}

// allowBackups lets backups run concurrently with a move, which may take days. If the command is not
// committed, backups wait.
func (v *storageMoves) allowBackups(ctx context.Context, act cluster.MoveStorage) {
	_, _ = v.a.Propose(ctx, cluster.StorageShared(act.Group, act.Move))
}

// backsUpByFilter reports whether this node's QEMU can back up a disk that is being mirrored. Without the filter a backup is a job,
// and a disk can have only one.
func (a *Agent) backsUpByFilter(ctx context.Context) bool {
	if a.Host == nil {
		return true
	}
	build, err := qemucaps.Of(ctx, a.Host.Program())
	return err == nil && build.SnapshotFilter
}

// finish completes the new directory. It waits for any change of the VM's settings in progress, blocks
// further changes until the switch, and copies the settings. A concurrent backup is interrupted first.
func (v *storageMoves) finish(ctx context.Context, act cluster.MoveStorage, home Home) error {
	hold.At(ctx, "storage-move", act.Group)
	for {
		next := v.a.DB.Next()
		_, err := v.a.Propose(ctx, cluster.StorageFinishing(act.Group, act.Move))
		backedUp := true
		v.a.DB.View(func(s *pb.State) { backedUp = cluster.CaptureOpen(s.Groups[act.Group]) })
		if err == nil && !backedUp {
			break
		}
		if err == nil {
			next = v.a.DB.Next() // skip the change made by this command
		}
		if err := v.a.clock().Wait(ctx, storageInterval, next, nil); err != nil {
			return err
		}
	}
	if err := home.CopySettings(); err != nil {
		return err
	}
	return home.Settle()
}

// causeOr returns the cause of ctx if ctx has ended, and err otherwise.
func causeOr(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (v *storageMoves) home(volume, folder string) string {
	return filepath.Join(v.a.Server.Opt.StorageDir, volume, folder)
}

// mirror copies a running VM's disks until both copies are in sync.
func (v *storageMoves) mirror(ctx context.Context, act cluster.MoveStorage, mc Machine, to string) error {
	if err := mc.Mirror(ctx, to, act.Move, int64(act.Bandwidth)); err != nil {
		return err
	}
	if v.a.backsUpByFilter(ctx) {
		v.allowBackups(ctx, act)
	}
	for {
		done, total, equal, err := mc.Mirrored(ctx)
		if err != nil || equal {
			return err
		}
		v.updateProgress(act.Group, func(c *copied) { c.done, c.total = done, total })
		if err := v.a.sleep(ctx, storageInterval); err != nil {
			return err
		}
	}
}

// switchOver switches a running VM to the new volume: it blocks disk I/O, commits the switch, and then makes
// QEMU use the new copy.
func (v *storageMoves) switchOver(ctx context.Context, act cluster.MoveStorage, mc Machine, to string) error {
	v.hold(act.Group, true)
	defer v.hold(act.Group, false)
	err := mc.HoldMirror(ctx)
	if err == nil {
		err = v.commit(ctx, act)
	}
	switch {
	case err == nil:
		return errors.Join(v.adoptDisk(act.Group), v.endMirror(ctx, mc, act.Move, to))
	case ctx.Err() != nil:
		return err // the outcome of the commit is unknown
	}
	return errors.Join(err, v.endMirror(ctx, mc, act.Move, ""))
}

func (v *storageMoves) hold(name string, on bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if on {
		v.holding[name] = true
	} else {
		delete(v.holding, name)
	}
}

// commit commits that the VM is on the new volume, and retries until the outcome is known. An error other
// than the context's means that the switch was not committed.
func (v *storageMoves) commit(ctx context.Context, act cluster.MoveStorage) error {
	cmd := &pb.Command{
		Kind: &pb.Command_StorageMoveSwitch{StorageMoveSwitch: &pb.StorageMoveSwitch{Group: act.Group, Id: act.Move, Epoch: act.Epoch}},
	}
	_, err := v.a.Propose(ctx, cmd)
	for err != nil && !localdb.IsRefused(err) && ctx.Err() == nil {
		v.a.Log.Warn("it is not yet known which volume the VM is on", zap.String("machine", act.Group), zap.Error(err))
		_ = v.a.sleep(ctx, switchRetry)
		_, err = v.a.ProposeAgain(ctx, cmd)
	}
	if localdb.IsRefused(err) {
		return v.switched(ctx, act, err)
	}
	return err
}

// switched checks whether a refused switch had already been committed.
func (v *storageMoves) switched(ctx context.Context, act cluster.MoveStorage, refusal error) error {
	for {
		g, err := v.a.GroupNow(ctx, act.Group)
		switch {
		case err == nil && g.StorageMove.GetId() == act.Move && g.StorageMove.Moved:
			return nil
		case err == nil:
			return refusal
		}
		if err := v.a.sleep(ctx, switchRetry); err != nil {
			return err
		}
	}
}

// endMirror stops mirroring and continues the VM on one copy. If that is impossible the VM is killed, and
// restarts from its committed volume.
func (v *storageMoves) endMirror(ctx context.Context, mc Machine, move uint64, lives string) error {
	err := mc.EndMirror(ctx, move, lives)
	switch {
	case mc.Gone():
		return nil // the VM restarts from its committed volume
	case !errors.Is(err, vm.ErrSplit):
		return err
	}
	v.a.Note(mc.Name(), catalog.StorageMoveSplit.With(mc.Name(), message.OfError(err)))
	return mc.Kill(ctx)
}

// settle applies the outcome of a VM's last storage move to its local process, in case a previous clusterd
// did not. It returns the move if files remain on the other volume, and nil otherwise or on error.
func (v *storageMoves) settle(ctx context.Context, name string) (*pb.StorageMove, error) {
	left := false
	v.a.DB.View(func(s *pb.State) { left = cluster.StorageLeft(s.Groups[name]) })
	if !left {
		return nil, nil // a move that has ended in the local replica has really ended
	}
	g, err := v.a.GroupNow(ctx, name)
	if err != nil {
		return nil, err
	}
	mv := g.StorageMove
	if !cluster.StorageLeft(g) || g.Owner != v.a.ID.NodeID {
		return nil, nil
	}
	unadopted := v.adoptDisk(name)
	if mc := v.a.Machine(name); mc != nil {
		if mv.Disk != "" {
			mc = forOneDisk(mc, v.diskMove(g), mv.Id)
		}
		lives := ""
		if mv.Moved {
			lives = v.home(g.Volume, g.Folder)
		}
		v.hold(name, true)
		defer v.hold(name, false)
		if err := v.endMirror(ctx, mc, mv.Id, lives); err != nil {
			return nil, err
		}
	}
	if unadopted != nil {
		return nil, unadopted
	}
	return mv, nil
}

// clean removes the leftovers of a storage move from the VM's process and from the volume that the VM does
// not use.
func (v *storageMoves) clean(ctx context.Context, act cluster.CleanStorage) error {
	mv, err := v.settle(ctx, act.Group)
	if err != nil || mv.GetId() != act.Move {
		return err
	}
	hold.At(ctx, "storage-cleanup", act.Group)
	if mv.Disk != "" && mv.Moved {
		if err := v.releaseVolumes(ctx, act.Group); err != nil {
			return err
		}
	}
	err = catalog.FilesRemainOnVolume.Err(act.Group, act.Volume)
	if act.Reached {
		err = v.remove(ctx, cluster.RemoveLeftover{Volume: act.Volume, Folder: act.Folder, Move: act.Move, File: cluster.UnusedDiskFile(mv)})
	}
	end := cluster.StorageEnded(act.Group, act.Move)
	end.GetStorageMoveEnd().Left = err != nil
	_, err = v.a.Propose(ctx, end)
	return err
}

// remove removes the directory or file that a move has left behind. It waits at most removeTimeout for a hung volume.
func (v *storageMoves) remove(ctx context.Context, left cluster.RemoveLeftover) error {
	var err error
	done := make(chan struct{})
	v.a.spawn(func() {
		defer close(done)
		err = v.removeFiles(left, false)
	})
	if err := v.a.clock().Wait(ctx, removeTimeout, done, nil); err != nil {
		return err
	}
	select {
	case <-done:
		return err
	default:
		return catalog.DirectoryNotRemoved.Err(v.home(left.Volume, left.Folder), removeTimeout)
	}
}

// removeLeftover removes the leftovers of a finished storage move, and reports the removal.
func (v *storageMoves) removeLeftover(ctx context.Context, act cluster.RemoveLeftover) error {
	if err := v.removeFiles(act, true); err != nil {
		return errors.Join(err, v.a.sleep(ctx, removeTimeout))
	}
	_, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_LeftoverRemoved{LeftoverRemoved: &pb.LeftoverRemoved{Move: act.Move}}})
	return err
}
