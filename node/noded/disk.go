package noded

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"connectrpc.com/connect"
	"go.uber.org/zap"

	"quorate/csv/lun"
	"quorate/csv/mount"
	"quorate/host/disk"
	"quorate/host/disk/san"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
	"quorate/resources/filesystem"
)

// diskPurpose is the purpose of the session in which a node uses a group's disk. It is the same on
// every node, so that a fence can end another node's session.
const diskPurpose = "disk"

// groupDisk is the LUN of a group's disk. Only this node is registered there. noded exposes the LUN as a
// file; clusterd creates a loop device from the file and mounts it.
type groupDisk struct {
	name string
	dir  string // directory that contains the file
	key  disk.Key
	// pathTimeout is how long the disk may be without a path.
	pathTimeout time.Duration
	gate        *gate
	file        *lun.File
	m           *mount.Mount
	hand        handoverState
	log         *zap.Logger

	probing atomic.Bool

	mu    sync.Mutex
	fault error // why the disk failed; guarded by mu
}

var _ mount.Volume = (*lun.File)(nil)

func (d *groupDisk) path() string { return filepath.Join(d.dir, lun.Name) }

func (d *groupDisk) failed() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fault
}

// fail makes all I/O to the disk fail from now on. Otherwise processes that wait for the disk could neither
// continue nor be killed, and the group could not move to another node.
func (d *groupDisk) fail(why error) {
	d.mu.Lock()
	first := d.fault == nil
	if first {
		d.fault = why
	}
	d.mu.Unlock()
	d.gate.close()
	d.file.Abort()
	if first {
		d.log.Error("a group's disk failed: its users get I/O errors", zap.Error(why))
	}
}

// namedLocks is a set of cancellable locks, one for each disk or volume name.
type namedLocks struct {
	mu    sync.Mutex
	taken map[string]chan struct{} // guarded by mu
}

func (t *namedLocks) take(ctx context.Context, name string) (end func(), err error) {
	for {
		t.mu.Lock()
		before := t.taken[name]
		if before == nil {
			mine := make(chan struct{})
			t.taken[name] = mine
			t.mu.Unlock()
			return func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				delete(t.taken, name)
				close(mine)
			}, nil
		}
		t.mu.Unlock()
		select {
		case <-before:
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for another operation on the disk %s: %w", name, ctx.Err())
		}
	}
}

// disksDir returns the directory in which each group disk appears as a file in its own subdirectory.
func (o Options) disksDir() string { return filepath.Join(o.RunDir, "disks") }

func (k *Keeper) groupDisk(name string) *groupDisk {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.disks[name]
}

// attachDisk opens a LUN as a group's disk.
func (k *Keeper) attachDisk(ctx context.Context, m *keeperpb.AttachDiskRequest) (string, error) {
	if m.Name == "" || strings.ContainsAny(m.Name, "/\x00") || m.Name[0] == '.' || m.Lun.GetUrl() == "" || m.Id == "" || m.Key == 0 ||
		m.NodeEpoch == 0 {
		return "", rpcerr.Invalidf("attach disk %q: name, id, lun, key and node_epoch are required", m.Name)
	}
	if err := k.needLeaseOf(m.NodeEpoch); err != nil {
		return "", err
	}
	end, err := k.diskLocks.take(ctx, m.Name)
	if err != nil {
		return "", err
	}
	defer end()
	if have := k.groupDisk(m.Name); have != nil {
		if have.key == disk.Key(m.Key) && have.failed() == nil {
			return have.path(), nil
		}
		if err := k.forceDetachDisk(ctx, have); err != nil {
			return "", err
		}
	}
	if err := k.clearDisk(m.Name); err != nil {
		return "", err
	}
	began := k.o.Clock()
	d, err := k.openDisk(ctx, m, nil)
	if err != nil {
		return "", fmt.Errorf("attach disk %s: %w", m.Name, err)
	}
	k.mu.Lock()
	ok := k.state == active && !k.stopping && !k.groupsStopped && k.conf.NodeEpoch == m.NodeEpoch
	k.disks[d.name] = d
	k.mu.Unlock()
	if !ok {
		return "", errors.Join(connect.NewError(connect.CodeFailedPrecondition, errors.New("the lease was lost meanwhile")),
			k.forceDetachDisk(ctx, d))
	}
	d.log.Info("disk attached", zap.Stringer("key", d.key), zap.Duration("took", k.o.Clock()-began))
	return d.path(), nil
}

// openDisk implements attachDisk without the checks, or adopts a disk from the previous noded.
func (k *Keeper) openDisk(ctx context.Context, m *keeperpb.AttachDiskRequest, in *inheritedDisk) (*groupDisk, error) {
	l, err := k.o.OpenLUN(ctx, m.Lun, diskPurpose)
	if err != nil {
		return nil, err
	}
	d := &groupDisk{
		name: m.Name, dir: filepath.Join(k.o.disksDir(), m.Name), key: disk.Key(m.Key),
		pathTimeout: time.Duration(m.PatienceMs) * time.Millisecond,
		log:         k.log.With(zap.String("disk", m.Name)),
	}
	var guard *disk.Guard
	if id := l.Info().ID; id != m.Id {
		err = rpcerr.Refusedf("%s is now the LUN %q, not %q: find out where that LUN is", m.Lun.Url, id, m.Id)
	} else if in != nil {
		err = settlePreviousWrites(ctx, l, d.key)
	} else {
		err = errors.Join(checkContents(ctx, l, m), checkNoForeignKeys(ctx, l, d.key))
	}
	if err == nil {
		guard, err = k.newGuard(ctx, l, m.Lun.Url, d.key, disk.WriteExclusiveRegistrantsOnly, k.permit)
	}
	if err == nil && in != nil {
		err = guard.Admit(ctx, d.key)
	} else if err == nil {
		err = guard.AdmitAlone(ctx, d.key)
	}
	if err == nil {
		d.gate = newGate(guard, func(err error) { k.work.Go(func() { d.fail(err) }) })
		if in != nil {
			d.gate.inherit()
		}
		d.file = lun.New(d.gate)
		err = k.mountDisk(d, m, in)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return d, nil
}

// checkContents checks that a LUN's contents suit a group's disk. The error code is NotFound for an
// unexpectedly empty LUN, and AlreadyExists for unexpected contents.
func checkContents(ctx context.Context, l disk.LUN, m *keeperpb.AttachDiskRequest) error {
	var holds string
	err := pastAttentions(func() (err error) {
		holds, err = disk.ReadSignature(ctx, l)
		return err
	})
	switch {
	case err != nil || m.Force:
		return err
	case holds == "" && !m.Empty:
		return rpcerr.NotFoundf("the LUN %s is empty", l.Info().URL)
	case holds != "" && (m.Empty || holds != disk.Ext && holds != disk.XFS):
		return connect.NewError(connect.CodeAlreadyExists, fmt.Errorf("the LUN %s contains %s", l.Info().URL, holds))
	}
	return nil
}

// checkNoForeignKeys checks that only nodes of this cluster are registered on a LUN. Their keys have the
// prefix of own, or that of san.ProbeKeys for validation tests.
func checkNoForeignKeys(ctx context.Context, l disk.LUN, own disk.Key) error {
	var r disk.Reservations
	err := pastAttentions(func() (err error) {
		r, err = l.Reservations(ctx)
		return err
	})
	other := slices.IndexFunc(r.Keys, func(k disk.Key) bool { return k>>32 != own>>32 && uint64(k)>>32 != san.ProbeKeys>>32 })
	if err == nil && other >= 0 {
		return rpcerr.Refusedf("key %s is registered on %s: another cluster uses that LUN. If the cluster no longer exists, "+
			"clear its keys on the SAN", r.Keys[other], l.Info().URL)
	}
	return err
}

// mountDisk creates the FUSE mount of a disk.
func (k *Keeper) mountDisk(d *groupDisk, m *keeperpb.AttachDiskRequest, in *inheritedDisk) error {
	o := mount.Options{Path: d.dir, Name: d.name, Volume: d.file, Log: d.log}
	var err error
	if in == nil {
		d.hand, err = handedDisk(m)
	} else {
		d.hand = in.hand
		o.Inherited = &mount.Inherited{Dev: in.mount.Dev, Init: in.mount.Init, Turn: in.hand.Turn}
	}
	if err != nil {
		return err
	}
	if d.m, err = mount.New(o); err != nil {
		return err
	}
	if err := k.keepDisk(d, in == nil); err != nil {
		d.log.Error("the users of this disk will not survive a restart of noded", zap.Error(err))
	}
	return nil
}

// detachDisk detaches a disk: cleanly if it is no longer in use, or by force.
func (k *Keeper) detachDisk(ctx context.Context, name string, force bool) error {
	end, err := k.diskLocks.take(ctx, name)
	if err != nil {
		return err
	}
	defer end()
	switch d := k.groupDisk(name); {
	case d == nil:
		return k.clearDisk(name)
	case force || d.failed() != nil:
		return k.forceDetachDisk(ctx, d)
	default:
		return k.closeDisk(ctx, d)
	}
}

// closeDisk closes a disk that was unmounted. The caller holds the disk's lock.
func (k *Keeper) closeDisk(ctx context.Context, d *groupDisk) error {
	err := d.gate.Flush(ctx)
	if err == nil {
		err = d.m.Unmount(ctx, false)
	}
	for errors.Is(err, syscall.EBUSY) && ctx.Err() == nil { // the kernel releases the loop device soon after the unmount
		select {
		case <-ctx.Done():
		case <-time.After(retryPause / 4):
			err = d.m.Unmount(ctx, false)
		}
	}
	if err != nil {
		return rpcerr.Refusedf("detach disk %s: %w", d.name, err)
	}
	k.endDisk(ctx, d)
	return nil
}

// forceDetachDisk removes a disk although it is in use. The caller holds the disk's lock.
func (k *Keeper) forceDetachDisk(ctx context.Context, d *groupDisk) error {
	d.fail(errors.New("it was removed by force"))
	if err := shutDownFilesystem(d.dir); err != nil {
		return fmt.Errorf("remove disk %s by force: %w", d.name, err)
	}
	if err := d.m.Unmount(ctx, true); err != nil {
		return fmt.Errorf("remove disk %s by force: %w", d.name, err)
	}
	k.endDisk(ctx, d)
	return nil
}

// shutDownFilesystem shuts down the file system on a disk whose I/O no longer blocks. Only the kernel can
// delay that.
func shutDownFilesystem(dir string) error {
	done := make(chan error, 1)
	runWithTimeout(endTimeout, func() { done <- filesystem.EndAll(dir) })
	select {
	case err := <-done:
		return err
	default:
		return errors.New("the kernel does not release its file system")
	}
}

// endDisk closes a disk that nothing uses. If a write may be in progress, or there is no path, its key
// stays on the LUN: the next node removes the key and waits for such writes.
func (k *Keeper) endDisk(ctx context.Context, d *groupDisk) {
	k.unholdDisk(d)
	d.gate.close()
	err := errUnclean
	if d.gate.drained() && !d.gate.path.Lost() {
		ctx, cancel := context.WithTimeout(ctx, endTimeout)
		defer cancel()
		err = reserve(ctx, d.gate.LUN(), disk.ReserveOut{Action: disk.Register, Key: d.key})
	}
	if err != nil && !errors.Is(err, disk.ErrConflict) {
		d.log.Warn("the registration key stays on the LUN: the next node removes it", zap.Error(err))
	}
	_ = d.gate.Close()
	k.mu.Lock()
	if k.disks[d.name] == d {
		delete(k.disks, d.name)
	}
	k.mu.Unlock()
	d.log.Info("disk detached")
}

// clearDisk cleans up a disk after a previous noded. The caller holds the disk's lock.
func (k *Keeper) clearDisk(name string) error {
	dir := filepath.Join(k.o.disksDir(), name)
	if err := shutDownFilesystem(dir); err != nil {
		return fmt.Errorf("clean up disk %s after an earlier noded: %w", name, err)
	}
	if err := syscall.Unmount(dir, syscall.MNT_DETACH|syscall.MNT_FORCE); err != nil && !errors.Is(err, syscall.EINVAL) &&
		!errors.Is(err, syscall.ENOENT) {
		return fmt.Errorf("clean up disk %s after an earlier noded: %w", name, err)
	}
	return nil
}

// dropDisks removes all disks when the VMs and services are killed. The gates are shut when it returns, but
// the removal may take long and continues in the background. done is closed when all disks are gone or cannot
// be removed.
func (k *Keeper) dropDisks(why string) (done <-chan struct{}) {
	k.mu.Lock()
	var all []*groupDisk
	for _, d := range k.disks {
		all = append(all, d)
	}
	k.mu.Unlock()
	var work sync.WaitGroup
	for _, d := range all {
		d.fail(errors.New(why))
		work.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 2*endTimeout)
			defer cancel()
			end, err := k.diskLocks.take(ctx, d.name)
			if err == nil {
				defer end()
				if k.groupDisk(d.name) == d {
					err = k.forceDetachDisk(ctx, d)
				}
			}
			if err != nil {
				d.log.Warn("a group's disk is still mounted, but cannot be written to", zap.Error(err))
			}
		})
	}
	gone := make(chan struct{})
	k.work.Go(func() { work.Wait(); close(gone) })
	return gone
}

// probeDisks checks each disk's key and path. The caller holds mu.
func (k *Keeper) probeDisks(ctx context.Context) {
	for _, d := range k.disks {
		if d.failed() != nil {
			continue
		}
		// Fail only after the path has been missing for seconds, not after a single check.
		if lost := d.gate.path.LostFor(); lost > 0 && lost >= d.pathTimeout {
			k.work.Go(func() {
				d.fail(fmt.Errorf("this node has had no path to the LUN for %v", lost.Round(time.Millisecond)))
			})
			continue
		}
		if !d.probing.CompareAndSwap(false, true) {
			continue
		}
		k.work.Go(func() {
			defer d.probing.Store(false)
			ctx, cancel := context.WithTimeout(ctx, probeLimit)
			defer cancel()
			_ = d.gate.Check(ctx) // the gate stores the result
		})
	}
}

// diskStatuses returns the status of the attached disks, sorted by name.
func (k *Keeper) diskStatuses() []*keeperpb.DiskStatus {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []*keeperpb.DiskStatus
	for _, d := range k.disks {
		s := &keeperpb.DiskStatus{Name: d.name, Path: d.path()}
		if err := d.failed(); err != nil {
			s.Fault = err.Error()
		}
		out = append(out, s)
	}
	slices.SortFunc(out, func(a, b *keeperpb.DiskStatus) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (s service) AttachDisk(
	ctx context.Context, r *connect.Request[keeperpb.AttachDiskRequest],
) (*connect.Response[keeperpb.AttachDiskResponse], error) {
	path, err := s.k.attachDisk(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.AttachDiskResponse{Path: path}), nil
}

func (s service) DetachDisk(
	ctx context.Context, r *connect.Request[keeperpb.DetachDiskRequest],
) (*connect.Response[keeperpb.DetachDiskResponse], error) {
	if err := s.k.detachDisk(ctx, r.Msg.Name, r.Msg.Force); err != nil {
		return nil, err
	}
	return connect.NewResponse(&keeperpb.DetachDiskResponse{}), nil
}
