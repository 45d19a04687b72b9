package noded

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
)

// abort stops everything immediately, after the gate was closed and the VMs were killed.
func (a *attached) abort() {
	a.mu.Lock()
	a.ended = true
	coord := a.coord
	if a.resign != nil {
		a.resign()
	}
	a.mu.Unlock()
	if coord != nil {
		coord.Abandon()
	}
	a.c.Abort()
}

// discard ends a volume without sending any command to its LUN.
func (a *attached) discard() {
	a.gate.close()
	_ = a.gate.Close()
	a.abort()
	a.removeMount()
}

// removeMount removes the mount after abort.
func (a *attached) removeMount() {
	if err := a.m.Unmount(context.Background(), true); err != nil {
		a.log.Error("the mount could not be removed", zap.Error(err))
	}
	a.unhold()
	a.watched.Wait()
}

// close detaches the volume cleanly. Its files must be closed.
func (a *attached) close(ctx context.Context, keepKey bool) error {
	if err := a.m.Unmount(ctx, false); err != nil {
		return err
	}
	a.unhold()
	err := a.c.Close(ctx)
	err = errors.Join(err, a.relinquish(ctx))
	a.mu.Lock()
	a.ended = true
	a.mu.Unlock()
	a.gate.close()
	if !keepKey {
		err = errors.Join(err, a.unregister(ctx))
	}
	a.watched.Wait()
	return errors.Join(err, a.gate.Close())
}

// unregister removes this node's key from the LUN.
func (a *attached) unregister(ctx context.Context) error {
	var err error
	if !overISCSI(a.lun.GetUrl()) {
		err = disk.RemoveKernelPaths(ctx, a.gate.LUN(), a.key)
	}
	if err == nil {
		err = reserve(ctx, a.gate.LUN(), disk.ReserveOut{Action: disk.Register, Key: a.key})
	}
	if err != nil && !errors.Is(err, disk.ErrConflict) {
		return fmt.Errorf("unregister key %s of volume %q: %w", a.key, a.name, err)
	}
	return nil
}

// end closes the volume cleanly if possible, and otherwise by force. In both cases this node sends no more
// writes to it.
func (a *attached) end(ctx context.Context) error {
	orderly, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	err := a.close(orderly, false)
	for err != nil && errors.Is(err, syscall.EBUSY) && orderly.Err() == nil {
		select { // killed processes are still exiting
		case <-orderly.Done():
		case <-time.After(retryPause / 4):
			err = a.close(orderly, false)
		}
	}
	clean := !a.gate.uncertain.Load()
	if err != nil {
		a.log.Warn("the volume cannot be closed cleanly", zap.Error(err))
		err = a.relinquish(ctx)
		a.gate.close()
		clean = a.gate.drained()
		a.abort()
		a.removeMount()
		if err = errors.Join(err, a.unregister(ctx), a.gate.Close()); err != nil {
			a.log.Warn("the volume was closed by force", zap.Error(err), zap.Bool("clean", clean))
		}
	}
	if !clean {
		return fmt.Errorf("volume %q: %w", a.name, errUnclean)
	}
	return nil
}

// errUnclean means that this node does not know whether its writes have ended.
var errUnclean = errors.New("writes may still be in progress at the target")

// settle makes sure, over a new session, that no command of this node is still in progress on the
// LUN, and removes the key.
func (a *attached) settle(ctx context.Context, open func(context.Context) (disk.LUN, error)) error {
	lun, err := open(ctx)
	if err != nil {
		return fmt.Errorf("volume %q: %w: %w", a.name, errUnclean, err)
	}
	defer func() { _ = lun.Close() }()
	if _, err := readLabel(ctx, lun); err != nil { // clears the unit attentions
		return fmt.Errorf("volume %q: %w: %w", a.name, errUnclean, err)
	}
	removePaths := disk.RemoveOtherPaths
	if !overISCSI(a.lun.GetUrl()) {
		removePaths = disk.RemoveKernelPaths
	}
	if err := removePaths(ctx, lun, a.key); err != nil {
		return fmt.Errorf("volume %q: %w: %w", a.name, errUnclean, err)
	}
	if err := lun.ResetUnit(ctx); err != nil {
		return fmt.Errorf("volume %q: %w: %w", a.name, errUnclean, err)
	}
	err = reserve(ctx, lun, disk.ReserveOut{Action: disk.Register, Key: a.key})
	if err != nil && !errors.Is(err, disk.ErrConflict) {
		a.log.Warn("the registration key stays on the LUN", zap.Error(err))
	}
	return nil
}
