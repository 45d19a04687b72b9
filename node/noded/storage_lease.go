package noded

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"quorate/host/disk"
	"quorate/host/network/netbridge"
	"quorate/node/noded/lease"
	"quorate/node/noded/lease/storagelease"
)

// storageLease is this node's lease from one volume.
type storageLease struct {
	volume string
	// isLocal means that no other node has the volume, so it tells nothing about them.
	isLocal bool
	// own is the device for this node's slot, and others that for the slots of other nodes.
	own, others storagelease.Device
	// gate is nil for a directory volume.
	gate *gate
	// until is when the lease ends, on Options.Clock.
	until         atomic.Int64
	shutdownAsked atomic.Bool
	// surveying is set while the heartbeats of other nodes are read.
	surveying atomic.Bool

	// tending is held during a step, and guards lease, which is nil before the first.
	tending sync.Mutex
	lease   *storagelease.Lease
	failure string
}

// broadcast wakes all goroutines that wait for an event. The zero value is ready.
type broadcast struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// next returns a channel that the next signal closes.
func (b *broadcast) next() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

func (b *broadcast) signal() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}

// storageLeasesLocked returns the leases of all attached volumes.
func (k *Keeper) storageLeasesLocked() (all []*storageLease) {
	for _, a := range k.volumes {
		all = append(all, a.lease)
	}
	for _, s := range k.shared {
		all = append(all, s.lease)
	}
	return all
}

// storageLeases returns the leases of all attached volumes, and the configuration, which is nil without a lease in this epoch.
func (k *Keeper) storageLeases() ([]*storageLease, *config) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.state != active {
		return nil, nil
	}
	return k.storageLeasesLocked(), k.conf
}

// permitOn returns the permit of a volume's guard: the lease from the leader, or that from the volume itself.
func (k *Keeper) permitOn(l *storageLease) func() error {
	return func() error {
		if now := int64(k.o.Clock()); now >= k.until.Load() && now >= l.until.Load() {
			return lease.ErrNoLease
		}
		return nil
	}
}

// leaseNode implements storagelease.Node.
type leaseNode struct {
	k *Keeper
	l *storageLease
}

func (n leaseNode) Now() time.Duration { return n.k.o.Clock() }

func (n leaseNode) LeaderLease() (until, span time.Duration) {
	n.k.mu.Lock()
	defer n.k.mu.Unlock()
	return time.Duration(n.k.until.Load()), n.k.conf.lease()
}

func (n leaseNode) Facts() storagelease.Facts {
	n.k.mu.Lock()
	holding := n.k.frozenAt != 0
	n.k.mu.Unlock()
	return storagelease.Facts{NoCarrier: n.k.noCarrier.Load(), Holding: holding, Empty: n.l.shutdownAsked.Load() && n.k.o.Machines() == 0}
}

// tendStorageLeases runs a step of each volume's lease at each interval of the leader's, until ctx ends.
func (k *Keeper) tendStorageLeases(ctx context.Context) {
	for {
		interval := probeEvery
		if leases, conf := k.storageLeases(); conf != nil && conf.LeaseSlot != 0 {
			interval = conf.heartbeat()
			for _, l := range leases {
				switch {
				case !l.tending.TryLock():
				case l.lease != nil && !l.lease.Due():
					l.tending.Unlock()
				default:
					k.work.Go(func() { defer l.tending.Unlock(); k.tend(ctx, l, conf) })
				}
			}
		}
		k.mu.Lock()
		changed := k.changed
		k.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(interval):
		}
	}
}

// tend runs one step of a lease. The caller holds l.tending.
func (k *Keeper) tend(ctx context.Context, l *storageLease, conf *config) {
	if l.lease == nil {
		l.lease = storagelease.New(l.own, conf.LeaseSlot, conf.holder(), leaseNode{k, l}, time.Duration(l.until.Load()))
	}
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	err := l.lease.Tend(ctx)
	if errors.Is(err, storagelease.ErrRevoked) {
		k.loseEpoch(conf.NodeEpoch, fmt.Sprintf("volume %q: %v", l.volume, err))
		return
	}
	l.shutdownAsked.Store(l.lease.ShutdownAsked())
	if until := int64(l.lease.Until()); l.until.Swap(until) != until {
		k.leaseChanged()
	}
	if failure := fmt.Sprint(err); err != nil && failure != l.failure {
		k.log.Info("no lease from a volume", zap.String("volume", l.volume), zap.Error(err))
	}
	l.failure = fmt.Sprint(err)
}

// leaseChanged wakes all that depend on when a lease ends.
func (k *Keeper) leaseChanged() {
	k.renewals.signal()
	k.notifyHolder()
}

// watchCarrier keeps noCarrier current while the leader's lease is late. It has its own goroutine, because a driver may hang.
func (k *Keeper) watchCarrier(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeEvery):
		}
		lacks := false
		if _, conf := k.storageLeases(); conf != nil && k.permit() != nil {
			lacks, _ = netbridge.VMsLackCarrier() // if that is unknown, the leader waits longer
		}
		k.noCarrier.Store(lacks)
	}
}

// unleasedVolumesLocked returns the volumes that give no lease.
func (k *Keeper) unleasedVolumesLocked(now time.Duration) []string {
	names := slices.Collect(maps.Keys(k.pending))
	for _, l := range k.storageLeasesLocked() {
		if int64(now) >= l.until.Load() {
			names = append(names, l.volume)
		}
	}
	slices.Sort(names)
	return names
}

// errNoVolumeResponds means that it is not known whether the node was fenced.
var errNoVolumeResponds = errors.New("no volume responds")

// fencedOnAVolume returns an error if a volume shows that this node was fenced, or errNoVolumeResponds. It waits for a quarter of a lease
// at most.
func (k *Keeper) fencedOnAVolume(ctx context.Context) error {
	leases, conf := k.storageLeases()
	if conf == nil {
		return nil
	}
	leases = slices.DeleteFunc(leases, func(l *storageLease) bool { return l.isLocal }) // no fence reaches those
	// The commands are not cancelled at that limit, because a timeout would count as a lost path.
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	time.AfterFunc(probeLimit, cancel)
	var responded atomic.Bool
	fenced := eachOf(leases, func(l *storageLease) error {
		result := make(chan error, 1)
		go func() { result <- k.checkFence(ctx, l, conf) }()
		select {
		case err := <-result:
			if errors.Is(err, storagelease.ErrRevoked) || l.gate != nil && conf.LeaseSlot == 0 && l.gate.Fenced() != nil {
				return fmt.Errorf("volume %q: %w", l.volume, err)
			}
			responded.CompareAndSwap(false, err == nil)
		case <-time.After(conf.lease() / 4):
		}
		return nil
	})
	if fenced == nil && (len(leases) > 0 || k.hasPending()) && !responded.Load() {
		return errNoVolumeResponds
	}
	return fenced
}

// checkFence returns nil if a volume has responded, and shows no fence of this node.
func (k *Keeper) checkFence(ctx context.Context, l *storageLease, conf *config) error {
	switch {
	case int64(k.o.Clock()) < l.until.Load(): // the ticket was there a moment ago
		return nil
	case conf.LeaseSlot != 0:
		s, err := storagelease.Read(ctx, l.others, conf.LeaseSlot, conf.holder())
		if s.Revoked {
			return storagelease.ErrRevoked
		}
		return err
	case l.gate != nil:
		return errors.Join(l.gate.Check(ctx), l.gate.Fenced())
	}
	return nil // without a slot, a directory volume has nothing to show
}

// keyLost handles a key that is no longer on a volume's LUN. A fence revokes the ticket before it removes the key. If the ticket is still
// there, the target has restarted and forgotten the key, which is then registered again.
func (k *Keeper) keyLost(a *attached, why error) {
	_, conf := k.storageLeases()
	if conf == nil {
		return
	}
	if conf.LeaseSlot == 0 {
		k.loseEpoch(conf.NodeEpoch, fmt.Sprintf("volume %q: %v", a.name, why))
		return
	}
	a.log.Warn("this node's key is gone: I/O waits until it is known whether the node was fenced", zap.Error(why))
	// Another cluster that takes the volume by force removes the keys first, and changes the label a moment later.
	for pause := conf.lease(); ; pause = conf.lease() / 4 {
		select {
		case <-a.gate.closed:
			return
		case <-time.After(pause):
		}
		err := k.registerAgain(a, conf)
		if errors.Is(err, errEpochOver) {
			k.loseEpoch(conf.NodeEpoch, fmt.Sprintf("volume %q: %v: %v", a.name, why, err))
		}
		if err == nil || errors.Is(err, errEpochOver) {
			return
		}
	}
}

// errEpochOver means that the VMs of this epoch must not continue.
var errEpochOver = errors.New("the node's epoch is over")

// registerAgain registers a key that the target has forgotten.
func (k *Keeper) registerAgain(a *attached, conf *config) error {
	ctx, cancel := context.WithTimeout(k.ctx, probeLimit)
	defer cancel()
	if err := checkNotFenced(ctx, a.gate, conf); err != nil {
		return err
	}
	if err := k.permit(); err != nil { // only the leader knows that no fence is in progress
		return err
	}
	if a.gate.lingers() {
		return errLingers
	}
	if err := a.gate.readmit(ctx, a.key); err != nil {
		return err
	}
	a.log.Info("the key is registered again: the target had forgotten it")
	return nil
}

// checkNotFenced reads whether a volume still belongs to this cluster, and this node's ticket there was not revoked.
func checkNotFenced(ctx context.Context, dev disk.Device, conf *config) error {
	label, err := readLabel(ctx, dev)
	if err != nil {
		return err
	}
	if label.Cluster != conf.ClusterID {
		return fmt.Errorf("%w: the volume now belongs to the cluster %s", errEpochOver, label.Cluster)
	}
	s, err := storagelease.Read(ctx, dev, conf.LeaseSlot, conf.holder())
	if err == nil && s.Revoked {
		err = fmt.Errorf("%w: %w", errEpochOver, storagelease.ErrRevoked)
	}
	return err
}

var errLingers = errors.New("the kernel may still send writes that were abandoned")

// ownSlot is the LUN of a volume, for this node's own slot.
type ownSlot struct{ *gate }

// WriteAt writes a heartbeat or the ticket. Without a lease the node may have been fenced, and the write may register its key for a moment.
// That must not let an abandoned write through.
func (d ownSlot) WriteAt(ctx context.Context, p []byte, off int64) error {
	if d.permit() != nil && d.lingers() {
		return errLingers
	}
	return d.gate.WriteAt(ctx, p, off)
}

// otherSlots is the LUN of a volume, for revocations and notices. A node that has withdrawn from the LUN may have to fence its coordinator,
// so it writes past its own gate then. That is safe, because these writes can only end a lease.
type otherSlots struct{ a *attached }

func (d otherSlots) ReadAt(ctx context.Context, p []byte, off int64) error {
	return d.a.gate.ReadAt(ctx, p, off)
}

func (d otherSlots) WriteAt(ctx context.Context, p []byte, off int64) error {
	return d.change(ctx, func(dev disk.Device) error { return dev.WriteAt(ctx, p, off) })
}

func (d otherSlots) Flush(ctx context.Context) error {
	return d.change(ctx, func(dev disk.Device) error { return dev.Flush(ctx) })
}

func (d otherSlots) change(ctx context.Context, do func(disk.Device) error) error {
	if !d.a.gate.Withdrawn() {
		return do(d.a.gate)
	}
	lun := d.a.gate.LUN()
	if err := reserve(ctx, lun, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: d.a.key}); err != nil {
		return err
	}
	return pastAttentions(func() error { return do(lun) })
}
