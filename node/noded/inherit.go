package noded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/csv/client"
	"quorate/csv/handover"
	"quorate/csv/mount"
	"quorate/host/disk"
	"quorate/host/mounts/mounttable"
	"quorate/node/noded/holder"
	"quorate/node/noded/keeperpb"
)

// handoverState is the state of one volume that the holder keeps for the next noded. Older versions ignore
// fields added later.
type handoverState struct {
	// Attach is the request with which the volume was attached.
	Attach      []byte `json:"attach"`
	NodeEpoch   uint64 `json:"node_epoch"`
	Incarnation uint64 `json:"incarnation"`
	// Turn counts the processes that have served the volume; the first was 0.
	Turn uint32 `json:"turn"`
	// Coordinator and Epoch are the last known coordinator and its epoch.
	Coordinator string `json:"coordinator"`
	Epoch       uint64 `json:"epoch"`
}

// inherited is the state of one volume left by a previous noded.
type inherited struct {
	hand   handoverState
	attach keeperpb.AttachRequest
	mount  holder.Mount
	open   *handover.File
	// run is until when the previous noded had permitted the VMs to run.
	run time.Duration
}

// Timeouts for waiting for the holder, and for each reset that ends the previous noded's writes.
const (
	holderLimit  = 5 * time.Second
	resetTimeout = 3 * time.Second
)

// openFile returns the path of the file that records a volume's open files.
func (k *Keeper) openFile(volume string) string {
	return filepath.Join(k.o.RunDir, "handover", volume)
}

// connectHolder connects to the holder, and starts one if there is none.
func (k *Keeper) connectHolder(ctx context.Context) error {
	if k.o.StartHolder == nil {
		return nil
	}
	h, err := holder.Dial(k.o.RunDir)
	if err == nil {
		if _, _, err = h.List(); err != nil {
			_ = h.Close()
		}
	}
	if err != nil {
		if err = k.o.StartHolder(); err == nil {
			ctx, cancel := context.WithTimeout(ctx, holderLimit)
			defer cancel()
			h, err = holder.Await(ctx, k.o.RunDir)
		}
	}
	if err != nil {
		return err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.holder = h
	return nil
}

// inherit takes over the mounts, lease and epoch of the previous noded. If that is not possible, it cleans
// everything up and returns false.
func (k *Keeper) inherit(ctx context.Context, conf *config) bool {
	if k.holder == nil {
		return false
	}
	names, lease, err := k.holder.List()
	if err != nil || len(names) == 0 && (lease.Until == 0 || lease.Until <= k.o.Clock() && k.o.Machines() == 0) {
		return false
	}
	began := k.o.Clock()
	if err = k.takeOver(ctx, conf, names, lease); err == nil {
		k.log.Info("continuing where the previous noded stopped; the VMs keep running", zap.Strings("volumes", names),
			zap.Duration("took", k.o.Clock()-began))
		return true
	}
	k.log.Error("cannot take over the state of the previous noded", zap.Error(err))
	k.o.Kill()
	k.mu.Lock()
	volumes := k.volumes
	k.volumes, k.state = map[string]*attached{}, unjoined
	clear(k.shared)
	clear(k.pending)
	k.forgetLeasesLocked()
	k.mu.Unlock()
	for _, a := range volumes {
		a.discard()
	}
	<-k.dropDisks("not continuing with the state of the previous noded")
	for _, name := range names {
		_ = k.holder.Drop(name)
		_ = os.Remove(k.openFile(name))
	}
	return false
}

// takeOver adopts the volumes and disks of the previous noded. A volume that cannot be opened while the lease lasts becomes pending.
// It fails if the VMs must not continue.
func (k *Keeper) takeOver(ctx context.Context, conf *config, names []string, lease holder.Lease) error {
	if conf == nil || conf.NodeEpoch <= conf.FencedEpoch || lease.Until == 0 {
		return errEpochOver
	}
	saved, err := loadRunState(k.o.RunDir, conf.NodeEpoch)
	if err != nil {
		return err
	}
	if path := brokenMountInUse(k.o.StorageDir, names); path != "" {
		return fmt.Errorf("the mount at %s has ended with it, and has open files", path)
	}
	k.mu.Lock()
	k.lease.Inherit(lease.Until, conf.lease())
	k.until.Store(int64(lease.Until))
	k.state, k.reason = active, ""
	k.inheritedRun, k.groupsStopped, k.thawDue = lease.Run, saved.GroupsStopped, true
	for _, v := range saved.Directories {
		s := newDirectoryVolume(v)
		s.seen = k.o.Clock()
		s.lease.until.Store(int64(lease.Run))
		k.shared[v.Name] = s
	}
	k.mu.Unlock()
	// Afterwards the lease must be renewed, which begins only when this function has returned.
	ctx, cancel := context.WithTimeout(ctx, max(lease.Until, lease.Run)-k.o.Clock())
	defer cancel()
	for _, name := range names {
		if disk, is := strings.CutPrefix(name, heldDisk); is {
			k.adoptDisk(ctx, conf, disk)
		} else if err := k.adoptVolume(ctx, conf, name); errors.Is(err, errEpochOver) {
			return fmt.Errorf("volume %q: %w", name, err)
		} else if err != nil {
			k.log.Warn("the requests of VMs wait until a volume can be opened again", zap.String("volume", name), zap.Error(err))
		}
	}
	return nil
}

// brokenMountInUse returns the mount of a volume that the holder has not kept, as before Linux 6.9, and that has open files. Their VMs can
// never do I/O again, and would run without a lease from that volume. It removes such mounts that are unused.
func brokenMountInUse(storageDir string, kept []string) string {
	mounts, _ := mounttable.Read() // unmountStaleLocked reports a failure
	for _, m := range mounts {
		isBroken := m.Type == mountType && filepath.Dir(m.Point) == filepath.Clean(storageDir) && !slices.Contains(kept, filepath.Base(m.Point))
		if isBroken && errors.Is(syscall.Unmount(m.Point, 0), syscall.EBUSY) {
			return m.Point
		}
	}
	return ""
}

// adoptDisk adopts the disk of a group, or else gives it up. The group then fails, which costs no VM.
func (k *Keeper) adoptDisk(ctx context.Context, conf *config, name string) {
	err := k.takeDisk(ctx, conf, name)
	if err == nil {
		d := k.groupDisk(name)
		if err = d.m.Resend(); err != nil {
			d.fail(err)
		}
		return
	}
	k.log.Error("cannot take over the disk of a group: the groups are stopped", zap.String("disk", name), zap.Error(err))
	_ = k.holder.Drop(heldDisk + name)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.stopGroupsLocked()
}

// adoptVolume makes one attempt to adopt a volume, which is pending afterwards if that has failed. The error is errEpochOver if
// no later attempt can succeed.
func (k *Keeper) adoptVolume(ctx context.Context, conf *config, name string) error {
	in, err := k.inheritedVolume(conf, name)
	if err != nil {
		return fmt.Errorf("%w: %w", errEpochOver, err)
	}
	k.mu.Lock()
	if k.state == active {
		k.pending[name], in.run = k.newAttached(&in.attach).path, k.inheritedRun
	}
	k.mu.Unlock()
	a, err := k.open(ctx, &in.attach, in)
	if err != nil {
		return errors.Join(err, in.mount.Dev.Close(), in.open.Close())
	}
	k.mu.Lock()
	_, wanted := k.pending[name]
	if wanted = wanted && k.state == active; wanted {
		k.volumes[name] = a
		delete(k.pending, name)
		delete(k.unclean, name)
	}
	k.mu.Unlock()
	if !wanted {
		a.discard()
		return errEpochOver
	}
	if err := a.m.Resend(); err != nil {
		return fmt.Errorf("%w: %w", errEpochOver, err)
	}
	return nil
}

// adoptPending retries the pending volumes until none is left.
func (k *Keeper) adoptPending(ctx context.Context) {
	k.mu.Lock()
	names, conf := slices.Collect(maps.Keys(k.pending)), k.conf
	k.mu.Unlock()
	_ = eachOf(names, func(name string) error {
		for k.isPending(name) && ctx.Err() == nil {
			if err := k.retryPending(ctx, conf, name); errors.Is(err, errEpochOver) {
				k.loseEpoch(conf.NodeEpoch, fmt.Sprintf("volume %q: %v", name, err))
			} else if err != nil {
				time.Sleep(retryPause)
			}
		}
		return nil
	})
	if len(names) > 0 {
		k.replaceOutdatedHolder(ctx)
	}
}

func (k *Keeper) retryPending(ctx context.Context, conf *config, name string) error {
	ctx, done, err := k.lockVolume(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	if !k.isPending(name) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	return k.adoptVolume(ctx, conf, name)
}

func (k *Keeper) isPending(name string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, is := k.pending[name]
	return is
}

func (k *Keeper) hasPending() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.pending) > 0
}

// dropPending gives up all pending volumes, after the VMs were killed.
func (k *Keeper) dropPending() {
	k.mu.Lock()
	names := slices.Collect(maps.Keys(k.pending))
	k.mu.Unlock()
	for _, name := range names {
		k.dropPendingVolume(name)
	}
}

// dropPendingVolume fails the requests that wait for a pending volume, and removes its mount. The volume stays unclean.
func (k *Keeper) dropPendingVolume(name string) {
	k.mu.Lock()
	path, h := k.pending[name], k.holder
	delete(k.pending, name)
	k.mu.Unlock()
	if h != nil {
		_ = h.Drop(name) // a holder that has exited has closed the mount too
	}
	_ = os.Remove(k.openFile(name))
	if err := syscall.Unmount(path, syscall.MNT_DETACH|syscall.MNT_FORCE); err != nil {
		k.log.Warn("an old mount could not be removed", zap.String("path", path), zap.Error(err))
	}
}

// inheritedVolume returns the state of a volume that the holder and the run directory have.
func (k *Keeper) inheritedVolume(conf *config, name string) (*inherited, error) {
	h := k.currentHolder()
	if h == nil {
		return nil, errors.New("the holder process has exited")
	}
	m, err := h.Get(name)
	if err != nil {
		return nil, err
	}
	in := &inherited{mount: m}
	err = json.Unmarshal(m.Meta, &in.hand)
	if err == nil {
		err = proto.Unmarshal(in.hand.Attach, &in.attach)
	}
	if err == nil && in.hand.NodeEpoch != conf.NodeEpoch {
		err = fmt.Errorf("it was attached in epoch %d of this node, which is now in epoch %d", in.hand.NodeEpoch, conf.NodeEpoch)
	}
	if err == nil {
		in.open, err = handover.Open(k.openFile(name))
	}
	if err != nil {
		return nil, errors.Join(err, m.Dev.Close())
	}
	in.hand.Turn++
	return in, nil
}

// settleInherited ensures that the VMs may continue on a LUN that the previous noded used, and that its writes have ended. It returns the
// context in which the key is registered: without a lease, an intact ticket permits that, so that the volume can give one again.
func (k *Keeper) settleInherited(ctx context.Context, lun disk.LUN, a *attached) (context.Context, error) {
	_, conf := k.storageLeases()
	if conf == nil {
		return nil, errEpochOver
	}
	if conf.LeaseSlot != 0 {
		if err := checkNotFenced(ctx, lun, conf); err != nil {
			return nil, err
		}
	}
	if err := k.permitOn(a.lease)(); err != nil {
		// The kernel may still have writes of the previous process, which a registration would let through.
		if conf.LeaseSlot == 0 || !overISCSI(a.lun.Url) {
			return nil, err
		}
		ctx = disk.WaivePermit(ctx)
	}
	err := settlePreviousWrites(ctx, lun, a.key)
	switch {
	case !errors.Is(err, disk.ErrFenced):
		return ctx, err
	case conf.LeaseSlot == 0:
		return nil, fmt.Errorf("%w: %w", errEpochOver, err)
	case k.permit() != nil: // as in registerAgain
		return nil, err
	}
	return ctx, resetUnit(ctx, lun)
}

// settlePreviousWrites ensures that this node is not fenced and that the previous process's writes have
// ended: the node's key is on the LUN, and a reset succeeds.
func settlePreviousWrites(ctx context.Context, lun disk.LUN, key disk.Key) error {
	var r disk.Reservations
	err := pastAttentions(func() (err error) {
		r, err = lun.Reservations(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if !r.Has(key) {
		return fmt.Errorf("this node's registration key %s is not on the LUN: %w", key, disk.ErrFenced)
	}
	return resetUnit(ctx, lun)
}

// resetUnit resets a LUN until the target responds.
func resetUnit(ctx context.Context, lun disk.LUN) error {
	for {
		one, cancel := context.WithTimeout(ctx, resetTimeout) // if a target gets two resets at once, it may never respond to one of them
		err := lun.ResetUnit(one)
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// resumed returns the state from which a volume's client resumes.
func (in *inherited) resumed() *client.Resumed {
	if in == nil {
		return nil
	}
	r := &client.Resumed{Turn: in.hand.Turn, Opens: map[uint64]int{}, Locks: in.open.Locks(), Written: in.open.Unrecorded()}
	for _, h := range in.open.Handles() {
		r.Opens[h.Ino]++
	}
	return r
}

// inheritedMount returns the state from which a mount resumes.
func (in *inherited) inheritedMount() *mount.Inherited {
	if in == nil {
		return nil
	}
	m := &mount.Inherited{Dev: in.mount.Dev, Init: in.mount.Init, Turn: in.hand.Turn, Handles: map[uint64]mount.Opened{}}
	for fh, h := range in.open.Handles() {
		m.Handles[fh] = mount.Opened{Ino: h.Ino, Origin: h.Origin, Owners: h.Owners}
	}
	return m
}
