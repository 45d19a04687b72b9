package noded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"quorate/node/noded/holder"
	"quorate/node/noded/keeperpb"
)

// A group's disk survives a restart of noded like a volume does, but with less state: it always has the same
// single file, so open files need not be recorded.

// heldDisk is the prefix of a disk's name in the holder. Volume names cannot contain a slash.
const heldDisk = "disk/"

// inheritedDisk is the state of a disk left by a previous noded.
type inheritedDisk struct {
	hand  handoverState
	mount holder.Mount
}

// handedDisk returns the state of a disk that the next noded needs.
func handedDisk(m *keeperpb.AttachDiskRequest) (handoverState, error) {
	b, err := proto.Marshal(m)
	return handoverState{Attach: b, NodeEpoch: m.NodeEpoch}, err
}

// keepDisk gives a disk's mount to the holder, or only the disk's state if whole is false.
func (k *Keeper) keepDisk(d *groupDisk, whole bool) error {
	h := k.currentHolder()
	if h == nil || !d.m.CanResend() {
		return nil
	}
	meta, err := json.Marshal(d.hand)
	if err != nil {
		return err
	}
	m := holder.Mount{Name: heldDisk + d.name, Init: d.m.Init(), Meta: meta}
	if whole {
		m.Dev = d.m.Dev()
	}
	if err := h.Put(m); err != nil {
		k.lostHolder(h, err)
		return err
	}
	return nil
}

// keepDisks gives all disks to a new holder.
func (k *Keeper) keepDisks() error {
	k.mu.Lock()
	var all []*groupDisk
	for _, d := range k.disks {
		all = append(all, d)
	}
	k.mu.Unlock()
	for _, d := range all {
		if err := k.keepDisk(d, true); err != nil {
			return err
		}
	}
	return nil
}

// unholdDisk makes the holder forget a disk.
func (k *Keeper) unholdDisk(d *groupDisk) {
	if h := k.currentHolder(); h != nil {
		if err := h.Drop(heldDisk + d.name); err != nil {
			k.lostHolder(h, err)
		}
	}
}

// takeDisk adopts a disk from the previous noded.
func (k *Keeper) takeDisk(ctx context.Context, conf *config, name string) error {
	m, err := k.holder.Get(heldDisk + name)
	if err != nil {
		return err
	}
	in, attach := &inheritedDisk{mount: m}, &keeperpb.AttachDiskRequest{}
	err = json.Unmarshal(m.Meta, &in.hand)
	if err == nil {
		err = proto.Unmarshal(in.hand.Attach, attach)
	}
	if err == nil && in.hand.NodeEpoch != conf.NodeEpoch {
		err = fmt.Errorf("it was attached in epoch %d of this node, which is now in epoch %d", in.hand.NodeEpoch, conf.NodeEpoch)
	}
	in.hand.Turn++
	var d *groupDisk
	if err == nil {
		d, err = k.openDisk(ctx, attach, in)
	}
	if err != nil {
		return errors.Join(err, m.Dev.Close())
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.disks[name] = d
	return nil
}
