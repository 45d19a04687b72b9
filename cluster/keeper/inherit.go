package keeper

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/keeper/holder"
	"quorate/cluster/keeper/keeperpb"
	"quorate/csv/client"
	"quorate/csv/handover"
	"quorate/csv/mount"
	"quorate/disk"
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
	names, until, err := k.holder.List()
	if err != nil || len(names) == 0 && until <= k.o.Clock() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, until-k.o.Clock())
	defer cancel()
	began := k.o.Clock()
	if err = k.takeOver(ctx, conf, names, until); err == nil {
		k.log.Info("continuing where the previous noded stopped; the VMs keep running", zap.Strings("volumes", names),
			zap.Duration("took", k.o.Clock()-began))
		return true
	}
	k.log.Error("cannot take over the state of the previous noded", zap.Error(err))
	k.o.Kill()
	k.mu.Lock()
	volumes := k.volumes
	k.volumes, k.state = map[string]*attached{}, unjoined
	k.until.Store(0)
	k.mu.Unlock()
	for _, a := range volumes {
		a.gate.close()
		_ = a.gate.Close()
		a.abort()
		a.removeMount()
	}
	<-k.dropDisks("not continuing with the state of the previous noded")
	for _, name := range names {
		_ = k.holder.Drop(name)
		_ = os.Remove(k.openFile(name))
	}
	return false
}

// takeOver adopts all volumes and disks of the previous noded, and fails if any of them cannot be adopted.
func (k *Keeper) takeOver(ctx context.Context, conf *config, names []string, until time.Duration) error {
	switch {
	case conf == nil || conf.NodeEpoch <= conf.FencedEpoch:
		return errors.New("the node's epoch is over")
	case until <= k.o.Clock():
		return errors.New("the lease has expired")
	}
	k.mu.Lock()
	k.lease.Inherit(until, conf.lease())
	k.until.Store(int64(until))
	k.state, k.reason = active, ""
	k.mu.Unlock()
	for _, name := range names {
		if disk, is := strings.CutPrefix(name, heldDisk); is {
			if err := k.takeDisk(ctx, conf, disk); err != nil {
				return fmt.Errorf("disk %s: %w", disk, err)
			}
			continue
		}
		a, err := k.takeOne(ctx, conf, name)
		if err != nil {
			return fmt.Errorf("volume %q: %w", name, err)
		}
		k.mu.Lock()
		k.volumes[name] = a
		k.mu.Unlock()
	}
	for _, a := range k.volumes {
		if err := a.m.Resend(); err != nil {
			return fmt.Errorf("volume %q: %w", a.name, err)
		}
	}
	for _, d := range k.disks {
		if err := d.m.Resend(); err != nil {
			return fmt.Errorf("disk %s: %w", d.name, err)
		}
	}
	return nil
}

func (k *Keeper) takeOne(ctx context.Context, conf *config, name string) (*attached, error) {
	m, err := k.holder.Get(name)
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
	a, err := k.open(ctx, &in.attach, in)
	if err != nil {
		return nil, errors.Join(err, m.Dev.Close(), in.open.Close())
	}
	return a, nil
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
