package noded

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"quorate/host/disk"
)

// release stops everything cleanly and gives the lease back. unsettled are the volumes to which writes of
// this node may still be in progress, each with the reason; all other writes have ended.
func (k *Keeper) release(ctx context.Context) (killed int, unsettled map[string]error, err error) {
	defer k.lockAllVolumes()()
	n := 0
	if _, conf := k.storageLeases(); conf != nil && k.permit() != nil { // without a lease nothing can be closed cleanly
		n = k.o.Machines()
		k.loseEpoch(conf.NodeEpoch, "the node was told to stop while it had no lease")
	}
	n = max(n, k.o.Kill())
	k.dropPending()
	k.leaseLossMu.Lock() // waits until a lost lease has been handled completely
	defer k.leaseLossMu.Unlock()
	k.interfaceMu.Lock() // held to the end, because the lease is still valid
	defer k.interfaceMu.Unlock()
	errs := []error{k.dropAddresses()} // before the server behind an address stops, so that clients wait instead of getting errors
	k.endFilesystems(endTimeout)
	dropped := k.dropDisks("the lease was given back")
	errs = append(errs, k.endVolumes(ctx))
	unsettled = k.detachDirectories(ctx)
	maps.Copy(unsettled, k.settle(ctx))
	<-dropped
	k.mu.Lock()
	defer k.mu.Unlock()
	k.leader = nil
	if k.conf != nil {
		k.state, k.reason = released, "the lease was given back"
		errs = append(errs, k.endEpochLocked().save(k.o.StateDir))
	}
	k.changedLocked()
	return n, unsettled, errors.Join(errs...)
}

// endVolumes closes all volumes concurrently, because a volume with an unresponsive LUN takes the whole
// timeout.
func (k *Keeper) endVolumes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*endTimeout)
	defer cancel()
	k.mu.Lock()
	volumes := k.volumes
	k.volumes = map[string]*attached{}
	k.mu.Unlock()
	return eachOf(slices.Collect(maps.Values(volumes)), func(a *attached) error {
		a.admin.Lock()
		err := a.end(ctx)
		a.admin.Unlock()
		if errors.Is(err, errUnclean) {
			k.mu.Lock()
			k.unclean[a.name] = a
			k.mu.Unlock()
			return nil
		}
		return errors.Join(err, k.forget(a.name))
	})
}

// eachOf calls a function for all elements concurrently.
func eachOf[T any](all []T, do func(T) error) error {
	errs := make([]error, len(all))
	var work sync.WaitGroup
	for i, one := range all {
		work.Go(func() { errs[i] = do(one) })
	}
	work.Wait()
	return errors.Join(errs...)
}

// settle handles the volumes that were not closed cleanly, by this noded or an earlier one. It returns
// those for which that failed, each with the reason. Only if there are none may the node report that it
// can no longer write.
func (k *Keeper) settle(ctx context.Context) map[string]error {
	ctx, cancel := context.WithTimeout(ctx, settleLimit)
	defer cancel()
	k.mu.Lock()
	names := slices.Collect(maps.Keys(k.unclean))
	k.mu.Unlock()
	unsettled := map[string]error{}
	var mu sync.Mutex
	_ = eachOf(names, func(name string) error {
		if err := k.settleOne(ctx, name, ""); err != nil {
			mu.Lock()
			defer mu.Unlock()
			unsettled[name] = err
		}
		return nil
	})
	return unsettled
}

// settleOne settles one volume. id is the volume's current LUN in the cluster, or empty. If this node used a
// different LUN under that name, the cluster no longer uses that LUN and nothing needs to be settled.
func (k *Keeper) settleOne(ctx context.Context, name, id string) error {
	k.mu.Lock()
	a := k.unclean[name]
	k.mu.Unlock()
	if a == nil {
		return nil
	}
	if id != "" && a.id != "" && a.id != id {
		return k.disown(name)
	}
	if err := a.settle(ctx, func(ctx context.Context) (disk.LUN, error) { return k.o.OpenLUN(ctx, a.lun, volumePurpose) }); err != nil {
		return err
	}
	k.mu.Lock()
	delete(k.unclean, name)
	k.mu.Unlock()
	return k.forget(name)
}

// forget records that no command of this node can be in progress on a volume's LUN.
func (k *Keeper) forget(name string) error {
	return k.updateConfig(func(c *config) { delete(c.LUNs, name) })
}
