package noded

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/csv"
	"quorate/csv/client"
	"quorate/csv/coordinator"
	"quorate/csv/handover"
	"quorate/csv/mount"
	"quorate/host/disk"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/lease"
)

// attached is a volume that this node uses.
type attached struct {
	name string
	path string
	key  disk.Key
	lun  *keeperpb.Lun
	id   string // identity of the LUN, as in disk.Info
	typ  disk.Type
	// node and incarnation identify this attachment to coordinators.
	node        csv.NodeID
	incarnation uint64
	// initiator is this node's iSCSI name. open opens a LUN.
	initiator string
	open      func(context.Context, *keeperpb.Lun, string) (disk.LUN, error)
	gate      *gate
	lease     *storageLease
	c         *client.Client
	m         *mount.Mount
	// opened records open files for the next noded; it is nil if no other process can take over. hand holds
	// the other state that the next noded needs, and is guarded by mu.
	opened *handover.File
	hand   handoverState
	// unhold makes the holder forget the mount.
	unhold func()
	log    *zap.Logger
	// plain is the logger without the volume's name.
	plain *zap.Logger

	// probing is set during a probe, and touching while the client checks its access to the LUN.
	probing, touching atomic.Bool
	// admin is held while attaching, detaching, changing the coordinator or fencing.
	admin sync.Mutex

	mu sync.Mutex
	// mu guards everything below.
	coord *coordinator.Coordinator // nil if another node coordinates
	epoch uint64                   // ownership epoch in which this node coordinates
	fault string
	// silence records which nodes do not respond to this coordinator.
	silence csv.Silence
	// owedAt has the epochs at which nodes were connected when silence was last measured.
	owedAt map[csv.NodeID]uint64
	// unsettled is true if the volume was released without a path to the LUN, so that writes may still be in
	// progress.
	unsettled bool
	// taking is true while this node is about to become the coordinator.
	taking bool
	// resign cancels the attempts to recover after a failure. It is nil before the first coordinator starts.
	resign  context.CancelFunc
	watched sync.WaitGroup
	ended   bool
}

// coordinating returns the coordinator if it is on this node.
func (a *attached) coordinating() *coordinator.Coordinator {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.coord
}

// settleWrites ensures that no abandoned write of this node can still reach the LUN.
func (a *attached) settleWrites(ctx context.Context) error {
	if !a.gate.uncertain.Load() {
		return nil
	}
	return a.reset(ctx)
}

// reset ends all commands in progress on the LUN, while this node sends none. It times out after settleLimit
// so that it can be retried: if tgt gets two resets at once, it never responds to the first, and all I/O of
// this node waits meanwhile.
func (a *attached) reset(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	return a.gate.quiesce(ctx, func() error { return a.gate.LUN().ResetUnit(ctx) })
}

// options returns the options of a coordinator on this node.
func (a *attached) options(epoch uint64, evicted []csv.NodeID) coordinator.Options {
	return coordinator.Options{
		Device: a.gate, Epoch: epoch, Evicted: evicted, Settle: a.settleWrites, Supplant: a.supplant, Now: time.Now, Log: a.plain,
		Node: a.node, Incarnation: a.incarnation, OneSession: a.oneSession(),
	}
}

// coordinate starts to coordinate the volume. All commands of a previous coordinator on this node have ended
// before it opens the volume.
func (a *attached) coordinate(ctx context.Context, m *keeperpb.CoordinateRequest, evicted []csv.NodeID) error {
	epoch := m.Epoch
	a.mu.Lock()
	running, have := a.coord, a.epoch
	a.mu.Unlock()
	switch {
	case running == nil:
	case have > epoch:
		return fmt.Errorf("volume %q is already coordinated here in epoch %d; epoch %d is over", a.name, have, epoch)
	case have == epoch:
		for _, n := range evicted {
			until := uint64(math.MaxUint64)
			if at, said := m.Until[uint64(n)]; said {
				until = at
			}
			running.EvictUntil(n, until)
		}
		return nil
	default: // a later epoch on the same node: the node hands over to itself
		if err := a.relinquish(ctx); err != nil {
			return err
		}
	}
	if err := a.takeBack(ctx); err != nil {
		return err
	}
	defer a.taken()
	if err := a.settleWrites(ctx); err != nil {
		return fmt.Errorf("coordinate volume %q: earlier writes may still be in progress: %w", a.name, err)
	}
	if len(m.Supplant) > 0 {
		if err := a.supplant(ctx, m.Supplant); err != nil {
			return fmt.Errorf("coordinate volume %q: writes of the previous coordinator may still be in progress: %w", a.name, err)
		}
	}
	c, err := coordinator.New(ctx, a.options(epoch, evicted))
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended {
		c.Abandon()
		return fmt.Errorf("volume %q: %w", a.name, disk.ErrFenced)
	}
	tenure, resign := context.WithCancel(context.Background())
	a.coord = c
	a.epoch = epoch
	a.fault = ""
	a.unsettled = false
	a.resign = resign
	a.watched.Go(func() { a.watch(tenure, c, epoch) })
	return nil
}

// Delay and timeout of the attempts to restart a failed coordinator.
const (
	retryPause     = 200 * time.Millisecond
	restartTimeout = 60 * time.Second
)

// watch restarts the coordinator if it failed although this node is not fenced, for example because the path
// to the LUN was lost during a checkpoint.
func (a *attached) watch(tenure context.Context, c *coordinator.Coordinator, epoch uint64) {
	<-c.Stopped()
	fault := c.Fault()
	if fault == nil || errors.Is(fault, coordinator.ErrStopped) {
		return
	}
	c.Abandon()
	for {
		a.mu.Lock()
		a.fault = fault.Error()
		stop := a.ended || a.coord != c
		if !stop && errors.Is(fault, disk.ErrFenced) && !errors.Is(fault, lease.ErrNoLease) {
			a.coord, stop = nil, true
		}
		a.mu.Unlock()
		if stop {
			return
		}
		select {
		case <-tenure.Done():
			continue // the coordinator was removed
		case <-time.After(retryPause):
		}
		next, err := a.restartCoordinator(tenure, epoch)
		if err != nil {
			fault = err
			continue
		}
		a.mu.Lock()
		if a.ended || a.coord != c {
			a.mu.Unlock()
			next.Abandon()
			return
		}
		a.coord, a.fault = next, ""
		a.mu.Unlock()
		c = next
		a.watched.Go(func() { a.watch(tenure, next, epoch) })
		return
	}
}

// restartCoordinator reopens the volume after a successful LUN reset, which ends all commands of the previous
// coordinator.
func (a *attached) restartCoordinator(tenure context.Context, epoch uint64) (*coordinator.Coordinator, error) {
	ctx, cancel := context.WithTimeout(tenure, restartTimeout)
	defer cancel()
	if err := a.reset(ctx); err != nil {
		return nil, err
	}
	return coordinator.New(ctx, a.options(epoch, nil))
}

// removeCoordinator removes the coordinator so that the caller can stop it. After done has returned, no other
// coordinator starts in its place.
func (a *attached) removeCoordinator() (c *coordinator.Coordinator, done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c, a.coord = a.coord, nil
	if a.resign != nil {
		a.resign()
	}
	return c, a.watched.Wait
}

// relinquish stops coordinating. On success the coordinator can no longer write.
func (a *attached) relinquish(ctx context.Context) error {
	c, done := a.removeCoordinator()
	defer done()
	if c == nil {
		return nil
	}
	if err := c.Relinquish(ctx); err != nil {
		return err
	}
	return a.settleWrites(ctx)
}

// leave is like relinquish, but also works without a path to the LUN. In that case the coordinator stops
// immediately. The next coordinator first ends this node's commands in progress, using the session data
// stored here, and then replays the journal.
func (a *attached) leave(ctx context.Context) error {
	if !a.gate.path.Lost() && !a.gate.Withdrawn() {
		if err := a.relinquish(ctx); err != nil {
			return err
		}
		return a.settleWrites(ctx) // even if an earlier attempt has failed
	}
	c, done := a.removeCoordinator()
	defer done()
	a.mu.Lock()
	a.unsettled = true
	a.mu.Unlock()
	if c != nil {
		c.Abandon()
	}
	if a.byKey() {
		a.gate.Withdraw() // the next coordinator removes the key
	}
	return nil
}

// releaseCoordination relinquishes a volume at the cluster's request. This node never coordinates the volume
// again in this epoch or an earlier one.
func (k *Keeper) releaseCoordination(ctx context.Context, a *attached, epoch uint64) error {
	a.mu.Lock()
	have := a.epoch
	a.mu.Unlock()
	if epoch != 0 && have > epoch {
		return rpcerr.Refusedf("volume %q is coordinated here in epoch %d: epoch %d is over", a.name, have, epoch)
	}
	if err := a.leave(ctx); err != nil {
		return err
	}
	return k.updateConfig(func(c *config) { c.Released[a.name] = max(c.Released[a.name], have) })
}
