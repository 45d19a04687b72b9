package noded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/csv/directory"
	"quorate/csv/handover"
	"quorate/node/noded/holder"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/lease/storagelease"
)

// Hold implements `noded hold`, which keeps the mounts while no noded is running.
func Hold(ctx context.Context, o Options) error {
	o = o.withMachines()
	lapse := func() { killer(func() int { return 0 }, o.services, o.Log)() }
	files := map[string]directory.Leases{}
	return holder.Run(ctx, holder.Options{
		RunDir: o.RunDir, Clock: o.Clock, Kill: o.Kill, Freeze: func() int { return len(o.Freeze()) }, Lapse: lapse, Log: o.Log,
		Revoked: func(ctx context.Context) bool { return revokedOnADirectory(ctx, o, files) },
	})
}

// revokedOnADirectory reports whether a directory volume shows that this node was fenced. files keeps the volumes' files of leases between
// calls, which limits the calls that hang.
func revokedOnADirectory(ctx context.Context, o Options, files map[string]directory.Leases) bool {
	conf, err := loadConfig(o.StateDir)
	if err != nil || conf == nil || conf.LeaseSlot == 0 {
		return false
	}
	state, _ := loadRunState(o.RunDir, conf.NodeEpoch)
	return slices.ContainsFunc(state.Directories, func(v savedDirectory) bool {
		if _, known := files[v.Directory]; !known {
			files[v.Directory] = directory.NewLeases(v.Directory)
		}
		s, _ := storagelease.Read(ctx, files[v.Directory], conf.LeaseSlot, conf.holder())
		return s.Revoked
	})
}

// reportLease tells the holder when the leases end, and learns whether it has frozen the VMs meanwhile.
func (k *Keeper) reportLease(h *holder.Client) error {
	k.mu.Lock()
	lease := holder.Lease{Until: time.Duration(k.until.Load())}
	if k.state == active {
		lease.Run = k.runUntilLocked()
	}
	k.mu.Unlock()
	froze, err := h.Lease(lease)
	if froze || err != nil {
		k.assumeFrozen()
	}
	return err
}

// assumeFrozen records that another process may have frozen the VMs, so that they are thawed if there is a lease.
func (k *Keeper) assumeFrozen() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.thawDue = k.state == active
	k.renewals.signal()
}

// currentHolder returns the connection to the holder, or nil.
func (k *Keeper) currentHolder() *holder.Client {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.holder
}

// recordOpenFiles starts recording the open files of a volume, or continues the record of a previous noded.
func (k *Keeper) recordOpenFiles(a *attached, in *inherited) error {
	if in != nil {
		a.opened = in.open
		return nil
	}
	if k.o.StartHolder == nil {
		return nil
	}
	name := k.openFile(a.name)
	err := os.MkdirAll(filepath.Dir(name), 0o700)
	if err == nil {
		a.opened, err = handover.Create(name)
	}
	return err
}

// registerWithHolder records the state of a volume that the next noded needs, and gives the mount to the
// holder.
func (k *Keeper) registerWithHolder(a *attached, m *keeperpb.AttachRequest) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	k.mu.Lock()
	a.hand.Attach, a.hand.NodeEpoch = b, k.conf.NodeEpoch
	k.mu.Unlock()
	k.setCoordinator(a, coordinatorName(m.Coordinator), m.Epoch)
	return k.giveToHolder(a, true)
}

// setCoordinator tells a volume's client which node coordinates.
func (k *Keeper) setCoordinator(a *attached, name string, epoch uint64) {
	a.c.SetCoordinator(name, epoch)
	k.mu.Lock()
	defer k.mu.Unlock()
	if epoch >= a.hand.Epoch {
		a.hand.Coordinator, a.hand.Epoch = name, epoch
	}
}

// giveToHolder gives a mount to the holder if this kernel can resend FUSE requests. If whole is false, it
// sends only the mount's state.
func (k *Keeper) giveToHolder(a *attached, whole bool) error {
	h := k.currentHolder()
	if h == nil || a.opened == nil {
		return nil
	}
	if !a.m.CanResend() {
		a.log.Info("VMs cannot survive a restart of noded on this kernel: that needs Linux 6.9")
		return nil
	}
	k.mu.Lock()
	meta, err := json.Marshal(a.hand)
	k.mu.Unlock()
	if err != nil {
		return err
	}
	m := holder.Mount{Name: a.name, Init: a.m.Init(), Meta: meta}
	if whole {
		m.Dev = a.m.Dev()
	}
	if err := h.Put(m); err != nil {
		k.lostHolder(h, err)
		return err
	}
	return nil
}

// lostHolder records that the holder has exited, so that a new one is started.
func (k *Keeper) lostHolder(h *holder.Client, err error) {
	_ = h.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.holder == h {
		k.holder = nil
		k.log.Error("the holder process has exited; until a new one runs, VMs cannot survive a restart of noded", zap.Error(err))
	}
}

// unhold makes the holder forget a mount that no longer exists.
func (k *Keeper) unhold(a *attached) {
	if a.opened == nil {
		return
	}
	a.opened.Remove()
	if h := k.currentHolder(); h != nil {
		if err := h.Drop(a.name); err != nil {
			k.lostHolder(h, err)
		}
	}
}

// superviseHolder reports changes of the lease to the holder, and starts a holder if there is none.
func (k *Keeper) superviseHolder(ctx context.Context) {
	if k.o.StartHolder == nil {
		return
	}
	k.work.Go(func() { k.replaceOutdatedHolder(ctx) })
	tick := time.NewTicker(probeEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.renewed:
		case <-tick.C:
		}
		h := k.currentHolder()
		if h == nil {
			k.restartHolder(ctx)
			continue
		}
		if err := k.reportLease(h); err != nil {
			k.lostHolder(h, err)
		}
	}
}

// restartHolder starts a new holder after one has died, and gives it all mounts.
func (k *Keeper) restartHolder(ctx context.Context) {
	if err := k.connectHolder(ctx); err != nil {
		k.log.Debug("cannot start a holder process", zap.Error(err))
		return
	}
	k.attaching.Lock()
	defer k.attaching.Unlock()
	k.fillHolder()
}

// replaceOutdatedHolder replaces a holder whose program or libraries were updated after its start. Otherwise it
// would run the old code until the next boot.
func (k *Keeper) replaceOutdatedHolder(ctx context.Context) {
	old := k.currentHolder()
	if old == nil || !old.Outdated() || k.hasPending() { // only the old holder has the mounts of pending volumes
		return
	}
	k.attaching.Lock() // HandOver must not run between the two holders
	defer k.attaching.Unlock()
	ctx, cancel := context.WithTimeout(ctx, holderLimit)
	defer cancel()
	next, err := holder.StartSuccessor(ctx, k.o.RunDir, k.o.StartHolder)
	if err != nil {
		k.log.Warn("the holder process keeps running its previous version, since a new one did not start", zap.Error(err))
		return
	}
	k.mu.Lock()
	old, k.holder = k.holder, next
	k.mu.Unlock()
	if old != nil {
		old.Kill()
	}
	k.fillHolder()
	k.log.Info("replaced the holder process with the installed version", zap.Int("pid", next.PID()))
}

// fillHolder gives all mounts and the lease to a new holder. The caller holds k.attaching.
func (k *Keeper) fillHolder() {
	k.mu.Lock()
	var all []*attached
	for _, a := range k.volumes {
		all = append(all, a)
	}
	k.mu.Unlock()
	for _, a := range all {
		if err := k.giveToHolder(a, true); err != nil {
			return
		}
	}
	if err := k.keepDisks(); err != nil {
		return
	}
	k.notifyHolder()
}

// notifyHolder triggers a report of the lease to the holder.
func (k *Keeper) notifyHolder() {
	select {
	case k.renewed <- struct{}{}:
	default:
	}
}

// HandOver prepares the replacement of this process by exec(2), which must follow immediately if it
// returns nil. After an error, nothing has changed.
func (k *Keeper) HandOver(ctx context.Context) error {
	done := k.lockAllVolumes() // from here on nothing is attached or detached
	h := k.currentHolder()
	var names []string
	err := errors.New("there is no holder process")
	if h != nil {
		names, _, err = h.List()
	}
	k.mu.Lock()
	var all []*attached
	for _, a := range k.volumes {
		all = append(all, a)
	}
	disks := len(k.disks)
	k.mu.Unlock()
	if err == nil && len(names) < len(all)+disks {
		err = errors.New("the holder does not have all mounts")
	}
	if err == nil {
		err = k.reportLease(h)
	}
	if err != nil {
		done()
		return fmt.Errorf("noded cannot be replaced while VMs are running: %w", err)
	}
	for _, a := range all { // closes the journal, so the next noded need not replay it
		a.admin.Lock()
		if err := a.relinquish(ctx); err != nil {
			a.log.Warn("handed over without a last checkpoint", zap.Error(err))
		}
	}
	return nil
}
