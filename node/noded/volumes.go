package noded

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/csv/client"
	"quorate/csv/mount"
	"quorate/csv/volume"
	"quorate/host/disk"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// volumePurpose is the purpose of the session in which a node uses a volume. It is the same on every node, so
// that one node can take over another's session.
const volumePurpose = "volume"

// volume finds an attached volume.
func (k *Keeper) volume(name string) (*attached, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if a := k.volumes[name]; a != nil {
		return a, nil
	}
	return nil, rpcerr.NotFoundf("volume %q is not attached on this node: attach it first", name)
}

// attach opens the LUN, registers the key, starts the client and mounts the volume.
func (k *Keeper) attach(ctx context.Context, m *keeperpb.AttachRequest) (string, error) {
	if m.Volume == "" || strings.ContainsAny(m.Volume, "/\x00") || m.Volume[0] == '.' {
		return "", rpcerr.Invalidf("volume: %q is not a valid name", m.Volume)
	}
	if m.Directory != "" {
		return k.attachDirectoryVolume(ctx, m)
	}
	if m.Lun == nil || m.Lun.Url == "" || m.Key == 0 || m.Coordinator == nil || m.Epoch == 0 {
		return "", rpcerr.Invalidf("attach volume %q: lun, key, coordinator and epoch are required", m.Volume)
	}
	if err := k.needLease(); err != nil {
		return "", err
	}
	ctx, done, err := k.lockVolume(ctx, m.Volume)
	if err != nil {
		return "", err
	}
	defer done()
	k.clearLostMounts()
	if k.isPending(m.Volume) {
		return "", fmt.Errorf("volume %q has not responded since noded was restarted: %w", m.Volume, disk.ErrPathLost)
	}
	if a, err := k.volume(m.Volume); err == nil {
		if a.key != disk.Key(m.Key) {
			return "", rpcerr.Refusedf("volume %q is attached with key %s, not %s: detach it first", m.Volume, a.key, disk.Key(m.Key))
		}
		k.setCoordinator(a, coordinatorName(m.Coordinator), m.Epoch)
		if err := k.giveToHolder(a, false); err != nil {
			a.log.Warn("the next noded will not know the coordinator", zap.Error(err))
		}
		return a.path, nil
	}
	if err := k.settleOne(ctx, m.Volume, m.Id); err != nil {
		return "", err
	}
	a, err := k.open(ctx, m, nil)
	if err != nil {
		return "", err
	}
	k.mu.Lock()
	ok := k.state == active && !k.stopping
	if ok {
		k.volumes[a.name] = a
	}
	k.mu.Unlock()
	if !ok {
		a.discard()
		return "", connect.NewError(connect.CodeFailedPrecondition, errors.New("the lease was lost meanwhile"))
	}
	k.log.Info("volume attached", zap.String("volume", a.name), zap.String("path", a.path), zap.Stringer("key", a.key))
	return a.path, nil
}

// attachDirectoryVolume implements attach for a volume that is a directory.
func (k *Keeper) attachDirectoryVolume(ctx context.Context, m *keeperpb.AttachRequest) (string, error) {
	if err := k.needLease(); err != nil {
		return "", err
	}
	ctx, done, err := k.lockVolume(ctx, m.Volume)
	if err != nil {
		return "", err
	}
	defer done()
	path := m.Path
	if path == "" {
		path = filepath.Join(k.o.StorageDir, m.Volume)
	}
	return k.attachDirectory(ctx, m, path)
}

// newAttached returns the state of a volume that is not open yet.
func (k *Keeper) newAttached(m *keeperpb.AttachRequest) *attached {
	a := &attached{
		name: m.Volume, lun: m.Lun, initiator: m.Lun.InitiatorName, open: k.o.OpenLUN, path: m.Path, key: disk.Key(m.Key),
		typ: disk.Type(m.Type), plain: k.log, log: k.log.With(zap.String("volume", m.Volume)),
		lease: &storageLease{volume: m.Volume},
	}
	if a.initiator == "" {
		a.initiator = k.o.InitiatorName
	}
	if a.path == "" {
		a.path = filepath.Join(k.o.StorageDir, m.Volume)
	}
	if a.typ == 0 {
		a.typ = disk.WriteExclusiveRegistrantsOnly
	}
	a.unhold = func() { k.unhold(a) }
	return a
}

// open implements attach without the checks, or adopts a volume from the previous noded.
func (k *Keeper) open(ctx context.Context, m *keeperpb.AttachRequest, in *inherited) (*attached, error) {
	a := k.newAttached(m)
	lun, err := k.o.OpenLUN(ctx, m.Lun, volumePurpose)
	if err != nil {
		return nil, fmt.Errorf("attach volume %q: %w", m.Volume, err)
	}
	ok := false
	defer func() {
		if ok {
			return
		}
		if a.gate != nil {
			a.gate.close() // ends keyLost
		}
		_ = lun.Close()
	}()
	if err := a.check(ctx, lun, m); err != nil {
		return nil, err
	}
	if in != nil {
		a.lease.until.Store(int64(in.run))
		if ctx, err = k.settleInherited(ctx, lun, a); err != nil {
			return nil, err
		}
	}
	a.id = lun.Info().ID
	if err := k.updateConfig(func(c *config) { c.LUNs[a.name] = usedLUN{a.lun, a.key, a.id} }); err != nil {
		return nil, fmt.Errorf("attach volume %q: %w", m.Volume, err)
	}
	guard, err := k.register(ctx, lun, a, k.permitOn(a.lease))
	if err != nil {
		return nil, fmt.Errorf("attach volume %q: %w", m.Volume, err)
	}
	a.gate = newGate(guard, func(err error) { k.work.Go(func() { k.keyLost(a, err) }) })
	a.gate.permit, a.gate.renewals = k.permitOn(a.lease), &k.renewals
	a.lease.gate, a.lease.own, a.lease.others = a.gate, ownSlot{a.gate}, otherSlots{a}
	if in != nil {
		a.gate.inherit()
	} else if err := k.revokeEarlier(ctx, a.lease, m); err != nil {
		return nil, err
	}
	if err := k.mountVolume(a, m, in); err != nil {
		return nil, err
	}
	ok = true
	return a, nil
}

// mountVolume creates a volume's client and its mount.
func (k *Keeper) mountVolume(a *attached, m *keeperpb.AttachRequest, in *inherited) error {
	if in != nil {
		a.hand = in.hand
	} else {
		var inc [8]byte
		_, _ = rand.Read(inc[:]) // never fails
		a.hand.Incarnation = binary.LittleEndian.Uint64(inc[:]) | 1
	}
	if err := k.recordOpenFiles(a, in); err != nil {
		return fmt.Errorf("attach volume %q: %w", m.Volume, err)
	}
	a.node, a.incarnation = k.ownNode(), a.hand.Incarnation
	co := client.Options{
		Volume: m.Volume, Node: k.ownNode(), NodeEpoch: k.ownEpoch(), Incarnation: a.hand.Incarnation, Device: a.gate,
		Path: a.gate.path, Gate: a.clientGate(), Session: a.session(),
		Dial: k.dial, Now: time.Now, Log: k.log, Resumed: in.resumed(),
	}
	mo := mount.Options{Path: a.path, Name: m.Volume, Log: k.log, Inherited: in.inheritedMount()}
	if a.opened != nil {
		co.Keep, mo.Keep = a.opened, a.opened
	}
	var err error
	if a.c, err = client.New(co); err != nil {
		return err
	}
	mo.Volume, mo.From = a.c, func(request uint64) mount.Volume { return a.c.From(request) }
	if a.m, err = mount.New(mo); err != nil {
		a.c.Abort()
		return err
	}
	if in != nil {
		k.setCoordinator(a, in.hand.Coordinator, in.hand.Epoch)
		return k.giveToHolder(a, false)
	}
	if err := k.registerWithHolder(a, m); err != nil {
		a.log.Error("VMs on this volume will not survive a restart of noded", zap.Error(err))
	}
	return nil
}

// check makes sure that the LUN is the expected one.
func (a *attached) check(ctx context.Context, lun disk.LUN, m *keeperpb.AttachRequest) error {
	if id := lun.Info().ID; m.Id != "" && id != m.Id {
		return rpcerr.Refusedf("attach volume %q: %s is now the LUN %q, not %q: find out where that LUN is", m.Volume, m.Lun.Url, id, m.Id)
	}
	l, err := readLabel(ctx, lun)
	if err != nil {
		return fmt.Errorf("attach volume %q: %w", m.Volume, err)
	}
	if l.Name != m.Volume {
		return rpcerr.Refusedf("attach volume %q: %s contains the volume %q", m.Volume, m.Lun.Url, l.Name)
	}
	return nil
}

// readLabel reads the label after the unit attention of a new session.
func readLabel(ctx context.Context, lun disk.Device) (l volume.Label, err error) {
	err = pastAttentions(func() error {
		l, err = volume.ReadLabel(ctx, lun)
		return err
	})
	return l, err
}

// register registers this node's key on the LUN, and returns the guard.
func (k *Keeper) register(ctx context.Context, lun disk.LUN, a *attached, permit func() error) (*disk.Guard, error) {
	g, err := k.newGuard(ctx, lun, a.lun.Url, a.key, a.typ, permit)
	if err == nil {
		err = g.Admit(ctx, a.key)
	}
	return g, err
}

// newGuard creates the guard of a LUN, which admits no I/O yet.
func (k *Keeper) newGuard(
	ctx context.Context, lun disk.LUN, url string, key disk.Key, typ disk.Type, permit func() error,
) (*disk.Guard, error) {
	var caps disk.Capabilities
	ask := func() (err error) {
		caps, err = lun.Capabilities(ctx)
		return err
	}
	err := pastAttentions(ask)
	if errors.Is(err, disk.ErrConflict) {
		// If another node holds a reservation, a target may report its capabilities only to registered nodes.
		if err = reserve(ctx, lun, disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: key}); err == nil {
			err = pastAttentions(ask)
		}
	}
	if err != nil {
		return nil, err
	}
	return disk.NewGuard(lun, disk.GuardOptions{Type: typ, Permit: permit, Persist: caps.Persist, Paths: !overISCSI(url)})
}

// maxAttentions limits how many consecutive unit attentions a command tolerates.
const maxAttentions = 8

// pastAttentions retries a command as long as it fails with a unit attention.
func pastAttentions(ask func() error) (err error) {
	for range maxAttentions {
		var ua *disk.AttentionError
		if err = ask(); !errors.As(err, &ua) {
			break
		}
	}
	return err
}

// reserve sends one PERSISTENT RESERVE OUT after the pending unit attentions.
func reserve(ctx context.Context, lun disk.LUN, out disk.ReserveOut) error {
	return pastAttentions(func() error { return lun.Reserve(ctx, out) })
}

// format creates a volume on a LUN.
func (k *Keeper) format(ctx context.Context, m *keeperpb.FormatRequest) (volume.Label, error) {
	if m.Lun == nil || m.Lun.Url == "" || m.Volume == "" {
		return volume.Label{}, rpcerr.Invalidf("format: lun and volume are required")
	}
	lun, err := k.o.OpenLUN(ctx, m.Lun, "format")
	if err != nil {
		return volume.Label{}, fmt.Errorf("format volume %q: %w", m.Volume, err)
	}
	defer func() { _ = lun.Close() }()
	var id volume.UUID
	_, _ = rand.Read(id[:])
	if _, err := readLabel(ctx, lun); err != nil && !errors.Is(err, volume.ErrNotVolume) {
		k.log.Warn("the LUN does not contain a readable volume", zap.Error(err))
	}
	l, err := volume.Format(ctx, lun, volume.FormatOptions{
		UUID: id, Name: m.Volume, Cluster: m.ClusterId, Now: time.Now().UnixNano(), Force: m.Force,
	})
	if errors.Is(err, volume.ErrForeign) {
		return l, connect.NewError(connect.CodeAlreadyExists, err)
	}
	return l, err
}

// detach detaches a volume.
//
// It waits for any open or repair of the volume in progress. If it reports that the volume is not attached,
// no command of this node is in progress on its LUN.
func (k *Keeper) detach(ctx context.Context, m *keeperpb.DetachRequest) error {
	name := m.Volume
	ctx, done, err := k.lockVolume(ctx, name)
	if err != nil {
		return err
	}
	defer done()
	if found, err := k.detachDirectory(name); found || err != nil {
		return err
	}
	switch {
	case k.isPending(name) && m.Abandon:
		k.dropPendingVolume(name)
		return nil
	case k.isPending(name):
		return rpcerr.Refusedf("detach volume %q: it has not responded since noded was restarted", name)
	case m.Abandon:
		return k.abandon(name)
	case m.Forget:
		return k.disown(name)
	}
	if err := k.settleOne(ctx, name, ""); err != nil {
		return err
	}
	a, err := k.volume(name)
	if err != nil {
		return err
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	if err := a.close(ctx, m.KeepKey); err != nil {
		return rpcerr.Refusedf("detach volume %q: %w", name, err)
	}
	k.mu.Lock()
	if k.volumes[name] == a {
		delete(k.volumes, name)
	}
	uncertain := a.gate.uncertain.Load()
	if uncertain {
		k.unclean[name] = a
	}
	k.mu.Unlock()
	k.log.Info("volume detached", zap.String("volume", name))
	if uncertain {
		return nil
	}
	return k.forget(name)
}

// abandon detaches a volume whose LUN is gone, without sending any command to the LUN. Commands that may be
// in progress are settled before this node uses the LUN again.
func (k *Keeper) abandon(name string) error {
	a, err := k.volume(name)
	if err != nil {
		return err
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	k.mu.Lock()
	delete(k.volumes, name)
	k.unclean[name] = a
	k.mu.Unlock()
	a.discard()
	k.log.Warn("volume detached without its LUN, which is gone", zap.String("volume", name))
	return nil
}

// disown forgets commands that may be in progress on a volume that the cluster no longer has.
func (k *Keeper) disown(name string) error {
	if _, err := k.volume(name); err == nil {
		return rpcerr.Refusedf("volume %q is attached on this node: detach it first", name)
	}
	k.mu.Lock()
	delete(k.unclean, name)
	k.mu.Unlock()
	return k.forget(name)
}

// fenceKey fences another node on a volume's LUN.
func (k *Keeper) fenceKey(ctx context.Context, m *keeperpb.FenceKeyRequest) (uint32, error) {
	a, err := k.volume(m.Volume)
	if err != nil {
		return 0, err
	}
	a.admin.Lock()
	defer a.admin.Unlock()
	var proof disk.Proof
	err = a.gate.quiesce(ctx, func() error {
		if a.gate.Withdrawn() { // the node that fences must be registered; the gate stays shut
			if err := reserve(ctx, a.gate.LUN(), disk.ReserveOut{Action: disk.RegisterIgnore, ServiceKey: a.key}); err != nil {
				return err
			}
		}
		request := disk.FenceRequest{Own: a.key, Victim: disk.Key(m.VictimKey), Type: a.typ, VictimInitiator: m.VictimInitiator}
		proof, err = disk.Fence(ctx, a.gate.LUN(), request)
		return err
	})
	if err != nil {
		return 0, err
	}
	k.log.Info("fenced", zap.String("volume", m.Volume), zap.Stringer("key", disk.Key(m.VictimKey)), zap.Uint64("node", m.VictimNode))
	return proof.Generation, k.evict(m.Volume, m.VictimNode, m.VictimEpoch)
}
