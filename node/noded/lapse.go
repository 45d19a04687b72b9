package noded

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// A lapse is a period without a lease from the leader. The node's services and addresses stop when it begins. The VMs keep running as
// long as every volume gives a lease, and are held otherwise: they are frozen, and their requests wait at the gates.

// lapse is the latest lapse in an epoch. Times are on Options.Clock.
type lapse struct {
	// began is 0 if there was no lapse, and ended while it lasts.
	began, ended time.Duration
	// held is the length of the holds that have ended, and machines are the VMs that they froze.
	held     time.Duration
	machines map[string]bool
	// blackout is true if at some time no volume gave a lease either.
	blackout bool
}

func (l lapse) lasts() bool { return l.began != 0 && l.ended == 0 }

// refreezeEvery is how often a hold is enforced again. A VM may have been starting, or another program may have sent it SIGCONT.
const refreezeEvery = 100 * time.Millisecond

// runUntilLocked returns until when the VMs may run.
func (k *Keeper) runUntilLocked() time.Duration {
	var fromVolumes []time.Duration
	for _, l := range k.storageLeasesLocked() {
		fromVolumes = append(fromVolumes, time.Duration(l.until.Load()))
	}
	until := max(time.Duration(k.until.Load()), k.inheritedRun)
	if len(fromVolumes) == 0 || len(k.pending) > 0 {
		return until
	}
	return max(until, slices.Min(fromVolumes))
}

// watchLease acts on the expiry and on the return of the node's leases.
func (k *Keeper) watchLease(ctx context.Context) {
	for {
		renewed := k.renewals.next()
		k.mu.Lock()
		changed := k.changed
		k.mu.Unlock()
		var due <-chan time.Time
		if left := k.followLeases(ctx); left > 0 {
			due = time.After(left)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-renewed:
		case <-due:
		}
	}
}

// followLeases freezes or thaws the VMs, and stops the groups, as the leases demand. It returns when to call it again, or 0.
func (k *Keeper) followLeases(ctx context.Context) time.Duration {
	k.mu.Lock()
	now, leader, run := k.o.Clock(), time.Duration(k.until.Load()), k.runUntilLocked()
	isActive, frozen := k.state == active, k.frozenAt != 0 || k.thawDue
	k.mu.Unlock()
	if !isActive {
		return 0
	}
	if now >= run {
		k.freeze(run)
	}
	if now >= leader {
		k.beginLapse()
		k.noteBlackout(now)
	}
	switch {
	case now >= run:
		return refreezeEvery
	case frozen:
		return k.thaw(ctx)
	case now < leader:
		return leader - now
	}
	return run - now
}

// freeze holds the VMs. since is when their last lease ended.
func (k *Keeper) freeze(since time.Duration) {
	machines := k.o.Freeze()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.state != active {
		return
	}
	k.lastFrozen = k.o.Clock()
	if k.frozenAt == 0 {
		k.frozenAt = max(since, 1)
		k.log.Warn("no lease from the leader or from all volumes: the VMs are held", zap.Strings("machines", machines),
			zap.String("last response", k.refusal))
	}
	k.frozen = append(k.frozen, machines...)
	slices.Sort(k.frozen)
	k.frozen = slices.Compact(k.frozen)
}

// storageReturnLimit is how long held VMs wait for a volume to respond after the leader's lease is back. The sessions to the storage
// recover more slowly than a lease. Afterwards the node has lost its paths like any other, and its I/O can be redirected.
const storageReturnLimit = 15 * time.Second

// thaw lets held VMs continue, and returns when to call followLeases again. A lease proves that this cluster has not fenced the node. But
// one whose quorum was forced without the leader may have, so the volumes are asked first.
func (k *Keeper) thaw(ctx context.Context) time.Duration {
	epoch := k.ownEpoch()
	why := k.fencedOnAVolume(ctx)
	if why != nil && !errors.Is(why, errNoVolumeResponds) {
		k.loseEpoch(epoch, why.Error())
		return time.Nanosecond
	}
	k.mu.Lock()
	now := k.o.Clock()
	awaitsStorage := why != nil && len(k.frozen) > 0 && now-k.lastFrozen < storageReturnLimit
	if k.state != active || now >= k.runUntilLocked() || awaitsStorage {
		k.mu.Unlock()
		return refreezeEvery
	}
	held := now - k.frozenAt
	if len(k.frozen) > 0 && k.lapse.began != 0 {
		k.lapse.held += held
		for _, name := range k.frozen {
			k.lapse.machines[name] = true
		}
	}
	machines := k.frozen
	k.frozenAt, k.frozen, k.thawDue = 0, nil, false
	k.mu.Unlock()
	k.o.Thaw()
	if len(machines) > 0 {
		k.log.Info("the VMs continue", zap.Strings("machines", machines), zap.Duration("held", held))
	}
	return time.Nanosecond
}

// beginLapse stops the groups, unless the lapse has begun already or the lease is valid again.
func (k *Keeper) beginLapse() {
	k.mu.Lock()
	defer k.mu.Unlock()
	until := time.Duration(k.until.Load())
	if k.state != active || k.lapse.lasts() || k.o.Clock() < until {
		return
	}
	k.lapse = lapse{began: until, machines: map[string]bool{}}
	k.log.Warn("the lease from the leader has expired: services and addresses are stopped", zap.String("last response", k.refusal))
	k.stopGroupsLocked()
}

// stopGroupsLocked kills the services, closes the gates of the groups' disks, and begins to remove the rest.
func (k *Keeper) stopGroupsLocked() {
	k.groupsStopped = true
	k.shutServicesLocked()
	for _, d := range k.disks {
		d.gate.close()
	}
	k.saveRunStateLocked()
	epoch := k.conf.NodeEpoch
	k.stoppingGroups++
	k.work.Go(func() { k.stopGroups(epoch) }) // a driver may hang, which must not delay a hold
}

func (k *Keeper) groupsAreStopped() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.groupsStopped
}

// noteBlackout records whether the node is cut off from everything, rather than from the leader or one volume.
func (k *Keeper) noteBlackout(now time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	gives := func(l *storageLease) bool { return int64(now) < l.until.Load() }
	k.lapse.blackout = k.lapse.blackout || k.lapse.lasts() && !slices.ContainsFunc(k.storageLeasesLocked(), gives)
}

// stopGroups removes what is left of the groups after their processes were killed.
func (k *Keeper) stopGroups(epoch uint64) {
	k.leaseLossMu.Lock()
	defer k.leaseLossMu.Unlock()
	if k.ownEpoch() == epoch {
		k.endGroups("the lease expired")
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stoppingGroups--
}

// endGroups removes the addresses, exports and disks of groups. The caller holds leaseLossMu.
func (k *Keeper) endGroups(why string) {
	k.interfaceMu.Lock()
	err := k.dropAddresses()
	k.interfaceMu.Unlock()
	if err != nil {
		k.log.Error("an address of the cluster could not be removed", zap.Error(err))
	}
	k.endFilesystems(0) // they may wait for I/O, which fails or continues later
	k.dropDisks(why)
}

func (s service) ResumeGroups(
	_ context.Context, r *connect.Request[keeperpb.ResumeGroupsRequest],
) (*connect.Response[keeperpb.ResumeGroupsResponse], error) {
	if err := s.k.resumeGroups(r.Msg.Lapse); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.ResumeGroupsResponse{}), nil
}

// resumeGroups permits groups again after a lapse.
func (k *Keeper) resumeGroups(id uint64) error {
	if err := k.needLease(); err != nil {
		return err
	}
	mounted := k.o.disks()
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case uint64(k.lapse.began) != id || k.lapse.lasts():
		return rpcerr.Refusedf("the lease has expired again")
	case k.stoppingGroups > 0 || len(mounted) > 0:
		return connect.NewError(connect.CodeUnavailable, errors.New("the groups that ran before the lease expired are still being stopped"))
	}
	k.groupsStopped = false
	k.saveRunStateLocked()
	k.admitServicesLocked()
	return nil
}

// lapseStatusLocked describes the latest lapse, or returns nil.
func (k *Keeper) lapseStatusLocked(now time.Duration) *keeperpb.Lapse {
	l := k.lapse
	if l.began == 0 {
		return nil
	}
	machines, end := maps.Clone(l.machines), l.ended
	if l.lasts() {
		end = now
	}
	if len(k.frozen) > 0 {
		l.held += now - k.frozenAt
		for _, name := range k.frozen {
			machines[name] = true
		}
	}
	return &keeperpb.Lapse{
		Id: uint64(l.began), BeganMsAgo: (now - l.began).Milliseconds(), LengthMs: (end - l.began).Milliseconds(), Over: !l.lasts(),
		HeldMs: l.held.Milliseconds(), HeldMachines: slices.Sorted(maps.Keys(machines)), Blackout: l.blackout,
	}
}
