package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/replica"
	"quorate/internal/hold"
	"quorate/internal/qemucaps"
	"quorate/internal/qmp"
	"quorate/resources/vm"
)

const (
	// storageInterval is how often is looked how a mirror stands.
	storageInterval = 200 * time.Millisecond
	// switchRetry is how long is waited before a switch whose outcome is not known is
	// proposed again.
	switchRetry = 100 * time.Millisecond
	// removeTimeout is how long a move waits for the removal of the unused copy, before it leaves that for later.
	removeTimeout = 20 * time.Second
)

// storageMoves are the moves of machines between volumes that this node makes, one after
// the other: what one copies the others would wait for.
type storageMoves struct {
	a *Agent
	// turn is closed when the move that is under way has ended; nil where there is none.
	turn chan struct{}

	mu     sync.Mutex
	copies map[string]*copied // by machine
	// holding are the machines whose disks are held: nothing else is done with them.
	holding map[string]bool
}

// copied is how far a copy is, in bytes.
type copied struct {
	move        uint64
	done, total int64
}

func newStorageMoves(a *Agent) *storageMoves {
	return &storageMoves{a: a, copies: map[string]*copied{}, holding: map[string]bool{}}
}

// held names the machines whose disks are held.
func (v *storageMoves) held() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var out []string
	for name := range v.holding {
		out = append(out, name)
	}
	return out
}

// Progress is how far the copy of a move is; zero where it is not made here.
func (v *storageMoves) Progress(name string, move uint64) (done, total int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.copies[name]; c != nil && c.move == move {
		return c.done, c.total
	}
	return 0, 0
}

func (v *storageMoves) copiedIs(name string, change func(*copied)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c := v.copies[name]; c != nil {
		change(c)
	}
}

// queue waits for its turn, which lasts until done is called.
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
		if err := v.a.until(ctx, before); err != nil {
			return nil, err
		}
	}
}

// move carries a machine's folder to another volume: what of it fails is undone.
func (v *storageMoves) move(ctx context.Context, act cluster.MoveStorage) error {
	wanted, end := v.wanted(ctx, act)
	defer end()
	done, err := v.queue(wanted) // a move that is cancelled while it waits must free the VM's lane
	if err != nil {
		return nil //nolint:nilerr // it is not wanted any more
	}
	defer done()
	if _, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_StorageMoveBegin{StorageMoveBegin: &pb.StorageMoveBegin{Group: act.Group, Id: act.Move}}}); err != nil {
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
	err = v.carry(ctx, wanted, act)
	v.a.Log.Info("move between volumes ended", zap.String("machine", act.Group), zap.String("from", act.From), zap.String("to", act.To),
		zap.Duration("took", v.a.since(began)), zap.Error(err))
	if err == nil || ctx.Err() != nil {
		return err // who comes next finds it begun
	}
	_, err = v.a.Propose(ctx, cluster.StorageFailed(act.Group, act.Move, err.Error()))
	return err
}

// wanted is a context that ends when the move is given up.
func (v *storageMoves) wanted(ctx context.Context, act cluster.MoveStorage) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	v.a.beside(func() {
		for ctx.Err() == nil {
			next := v.a.DB.Next()
			v.a.DB.View(func(s *pb.State) {
				if mv := s.Groups[act.Group].GetStorageMove(); mv.GetId() != act.Move || mv.Step != pb.StorageStep_STORAGE_STEP_COPYING {
					cancel(fmt.Errorf("it was cancelled: %s", mv.GetReason()))
				}
			})
			_ = v.a.until(ctx, next)
		}
	})
	return ctx, func() { cancel(nil) }
}

func (v *storageMoves) carry(ctx, wanted context.Context, act cluster.MoveStorage) error {
	if err := v.awaitBackupEnd(wanted, act.Group); err != nil {
		return because(wanted, err)
	}
	from, to := v.home(act.From, act.Folder), v.home(act.To, act.Folder)
	mc := v.a.Machine(act.Group)
	home, err := v.a.World.Machines.NewHome(wanted, from, to, act, mc, func(n int64) { v.copiedIs(act.Group, func(c *copied) { c.done += n }) })
	if err != nil {
		return err
	}
	if h, can := home.(interface{ DataSize() (int64, error) }); can && mc == nil {
		size, _ := h.DataSize() // Make reports the error
		v.copiedIs(act.Group, func(c *copied) { c.total = size })
	}
	if mc == nil {
		v.share(wanted, act)
	}
	if err := home.Make(wanted, mc != nil); err != nil {
		return because(wanted, err)
	}
	if mc == nil {
		if err := v.finish(wanted, act, home); err != nil {
			return because(wanted, err)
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
		return errors.New("its process ended")
	case v.a.hasTasks() && (errors.Is(err, qmp.ErrClosed) || errors.Is(err, syscall.ECONNREFUSED)):
		return errors.New("its process ended") // a moment before Gone knows it
	case v.a.hasTasks():
		return because(wanted, err) // the cleanup ends the mirror, when a backup beside it has ended
	default:
		return errors.Join(because(wanted, err), v.endMirror(ctx, mc, act.Move, ""))
	}
	return v.goOver(ctx, act, mc, to)
}

// awaitBackupEnd waits until nothing is left of a backup that the beginning of a move has interrupted.
func (v *storageMoves) awaitBackupEnd(ctx context.Context, name string) error {
	for {
		next, open := v.a.DB.Next(), false
		if v.a.DB.View(func(s *pb.State) { open = cluster.CaptureOpen(s.Groups[name]) }); !open {
			return nil
		}
		if err := v.a.until(ctx, next); err != nil {
			return err
		}
	}
}

// share lets backups run beside a move, which may take days. If that is not committed, they wait.
func (v *storageMoves) share(ctx context.Context, act cluster.MoveStorage) {
	if v.a.hasTasks() {
		_, _ = v.a.Propose(ctx, cluster.StorageShared(act.Group, act.Move))
	}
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

// finish completes the new folder. It waits for a change of the VM's settings that is in progress, keeps further ones away until
// the switch, and copies the settings as they are then. A backup beside the move is interrupted first.
func (v *storageMoves) finish(ctx context.Context, act cluster.MoveStorage, home Home) error {
	hold.At(ctx, "storage-move", act.Group)
	for v.a.hasTasks() {
		next := v.a.DB.Next()
		_, err := v.a.Propose(ctx, cluster.StorageFinishing(act.Group, act.Move))
		backedUp := true
		if v.a.DB.View(func(s *pb.State) { backedUp = cluster.CaptureOpen(s.Groups[act.Group]) }); err == nil && !backedUp {
			break
		}
		if err == nil {
			next = v.a.DB.Next() // not the change by this command
		}
		if err := v.a.clock().Wait(ctx, storageInterval, next, nil); err != nil {
			return err
		}
	}
	if h, can := home.(interface{ CopySettings() error }); can {
		if err := h.CopySettings(); err != nil {
			return err
		}
	}
	return home.Settle()
}

// hasTasks reports whether the format of the database has tasks and claims.
func (a *Agent) hasTasks() (has bool) {
	a.DB.View(func(s *pb.State) { has = cluster.Has(s, cluster.TaskFormat) == nil })
	return has
}

// because is why a context ended, where that is why something failed.
func because(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

func (v *storageMoves) home(volume, folder string) string {
	return filepath.Join(v.a.Server.Opt.StorageDir, volume, folder)
}

// mirror copies a running machine's disks until both sides are equal.
func (v *storageMoves) mirror(ctx context.Context, act cluster.MoveStorage, mc Machine, to string) error {
	if err := mc.Mirror(ctx, to, act.Move, int64(act.Bandwidth)); err != nil {
		return err
	}
	if v.a.backsUpByFilter(ctx) {
		v.share(ctx, act)
	}
	for {
		done, total, equal, err := mc.Mirrored(ctx)
		if err != nil || equal {
			return err
		}
		v.copiedIs(act.Group, func(c *copied) { c.done, c.total = done, total })
		if err := v.a.sleep(ctx, storageInterval); err != nil {
			return err
		}
	}
}

// goOver has a running machine live on the other volume: its disks are held, the
// database is told, and then the machine.
func (v *storageMoves) goOver(ctx context.Context, act cluster.MoveStorage, mc Machine, to string) error {
	v.hold(act.Group, true)
	defer v.hold(act.Group, false)
	err := mc.HoldMirror(ctx)
	if err == nil {
		err = v.commit(ctx, act)
	}
	switch {
	case err == nil:
		return v.endMirror(ctx, mc, act.Move, to)
	case ctx.Err() != nil:
		return err // it is not known what holds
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

// commit has the machine live on the other volume. It proposes until it is known whether
// that holds: an error other than that of ctx says that it does not.
func (v *storageMoves) commit(ctx context.Context, act cluster.MoveStorage) error {
	cmd := &pb.Command{Kind: &pb.Command_StorageMoveSwitch{StorageMoveSwitch: &pb.StorageMoveSwitch{Group: act.Group, Id: act.Move, Epoch: act.Epoch}}}
	_, err := v.a.Propose(ctx, cmd)
	for err != nil && !replica.IsRefused(err) && ctx.Err() == nil {
		v.a.Log.Warn("it is not yet known on which volume the machine is", zap.String("machine", act.Group), zap.Error(err))
		_ = v.a.sleep(ctx, switchRetry)
		_, err = v.a.ProposeAgain(ctx, cmd)
	}
	if replica.IsRefused(err) {
		return v.switched(ctx, act, err)
	}
	return err
}

// switched finds out whether a switch that was refused had been committed before.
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

// endMirror has a machine go on. One that cannot is ended, and started again where it
// lives.
func (v *storageMoves) endMirror(ctx context.Context, mc Machine, move uint64, lives string) error {
	err := mc.EndMirror(ctx, move, lives)
	switch {
	case mc.Gone():
		return nil // it starts where it lives
	case !errors.Is(err, vm.ErrSplit):
		return err
	}
	v.a.Moves.TellEvent(cluster.Error, "storage-move-split", mc.Name(), fmt.Sprintf("%s was ended and starts again, because not all of its disks were moved: %v", mc.Name(), err))
	return mc.Kill(ctx)
}

// settle tells a machine's process on this node how its last move between volumes ended,
// where a clusterd of before may not have. It returns whether something of that move is
// left on the other volume, and nil with an error.
func (v *storageMoves) settle(ctx context.Context, name string) (*pb.StorageMove, error) {
	left := false
	v.a.DB.View(func(s *pb.State) { left = cluster.StorageLeft(s.Groups[name]) })
	if !left {
		return nil, nil // a move that is over for this replica is over
	}
	g, err := v.a.GroupNow(ctx, name)
	if err != nil {
		return nil, err
	}
	mv := g.StorageMove
	if !cluster.StorageLeft(g) || g.Owner != v.a.ID.NodeID {
		return nil, nil
	}
	if mc := v.a.Machine(name); mc != nil {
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
	return mv, nil
}

// clean ends what a move has left: in the machine's process, and on the volume that the
// machine does not live on.
func (v *storageMoves) clean(ctx context.Context, act cluster.CleanStorage) error {
	mv, err := v.settle(ctx, act.Group)
	if err != nil || mv.GetId() != act.Move {
		return err
	}
	hold.At(ctx, "storage-cleanup", act.Group)
	err = fmt.Errorf("files of %s remain on %s, and are removed when this node can reach it", act.Group, act.Volume)
	if act.Reached {
		err = v.remove(ctx, v.home(act.Volume, act.Folder), act.Move)
	}
	if err != nil && !v.a.hasTasks() {
		return err
	}
	end := cluster.StorageEnded(act.Group, act.Move)
	end.GetStorageMoveEnd().Left = err != nil
	_, err = v.a.Propose(ctx, end)
	return err
}

// remove removes the folder that a move has left. It does not wait long for a volume that hangs.
func (v *storageMoves) remove(ctx context.Context, folder string, move uint64) error {
	var err error
	done := make(chan struct{})
	v.a.beside(func() {
		defer close(done)
		err = v.a.World.Machines.RemoveHome(folder, move)
	})
	if err := v.a.clock().Wait(ctx, removeTimeout, done, nil); err != nil {
		return err
	}
	select {
	case <-done:
		return err
	default:
		return fmt.Errorf("%s was not removed within %v", folder, removeTimeout)
	}
}

// removeLeftover removes what an ended move has left, and reports that.
func (v *storageMoves) removeLeftover(ctx context.Context, act cluster.RemoveLeftover) error {
	if err := v.a.World.Machines.RemoveHome(v.home(act.Volume, act.Folder), act.Move); err != nil {
		return errors.Join(err, v.a.sleep(ctx, removeTimeout))
	}
	_, err := v.a.Propose(ctx, &pb.Command{Kind: &pb.Command_LeftoverRemoved{LeftoverRemoved: &pb.LeftoverRemoved{Move: act.Move}}})
	return err
}
