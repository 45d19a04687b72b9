package qmp

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// OwnBitmap is the beginning of the names of the dirty bitmaps that follow a machine when it moves.
const OwnBitmap = "quorate-"

// Bitmap is a record of the writes to a block node (BlockDirtyInfo in qapi/block-core.json).
type Bitmap struct {
	Name string `json:"name"`
	// Granularity is what one bit stands for, in bytes.
	Granularity  int64 `json:"granularity"`
	Recording    bool  `json:"recording"`
	Busy         bool  `json:"busy"`
	Inconsistent bool  `json:"inconsistent"`
}

// Sound tells whether it is one of ours, and still notices every write.
func (b Bitmap) Sound() bool {
	return strings.HasPrefix(b.Name, OwnBitmap) && b.Recording && !b.Busy && !b.Inconsistent
}

// TrackedNode is a block node with its dirty bitmaps.
type TrackedNode struct {
	BlockNode
	Bitmaps []Bitmap `json:"dirty-bitmaps"`
	// Device is the path or id of the guest's device that uses it; empty if none does.
	Device string `json:"-"`
}

// QueryTrackedNodes returns all block nodes that have a name.
func (m *Monitor) QueryTrackedNodes(ctx context.Context) (nodes []TrackedNode, err error) {
	var devices []struct {
		Device   string    `json:"qdev"`
		Inserted BlockNode `json:"inserted"`
	}
	if err := m.Execute(ctx, "query-block", nil, &devices); err != nil {
		return nil, err
	}
	err = m.Execute(ctx, "query-named-block-nodes", map[string]any{"flat": true}, &nodes)
	for _, d := range devices {
		if at := slices.IndexFunc(nodes, func(n TrackedNode) bool { return n.Name == d.Inserted.Name }); at >= 0 {
			nodes[at].Device = strings.TrimSuffix(d.Device, "/virtio-backend") // its parent has the property drive
		}
	}
	return nodes, err
}

// Action is a part of a transaction (TransactionAction in qapi/transaction.json).
type Action struct {
	Type string         `json:"type"`
	Data map[string]any `json:"data"`
}

// Transaction carries out all actions at one moment, or none.
func (m *Monitor) Transaction(ctx context.Context, actions ...Action) error {
	if len(actions) == 0 {
		return nil
	}
	return m.Execute(ctx, "transaction", map[string]any{"actions": actions}, nil)
}

// AddBitmap is the action that gives a node an empty bitmap.
func AddBitmap(node string, b Bitmap) Action {
	return Action{"block-dirty-bitmap-add", map[string]any{"node": node, "name": b.Name, "granularity": b.Granularity, "disabled": !b.Recording}}
}

// MergeBitmap is the action that sets the bits of one bitmap in another.
func MergeBitmap(node, name, fromNode, fromName string) Action {
	return Action{"block-dirty-bitmap-merge", map[string]any{"node": node, "target": name, "bitmaps": []any{map[string]string{"node": fromNode, "name": fromName}}}}
}

// RemoveBitmap removes a bitmap that is not busy.
func (m *Monitor) RemoveBitmap(ctx context.Context, node, name string) error {
	return m.Execute(ctx, "block-dirty-bitmap-remove", map[string]any{"node": node, "name": name}, nil)
}

// isMirror tells whether a node is the copy that a storage move makes of a disk's node, by the names
// of resources/vm: disk1-m7 is that of disk1 or disk1-m3.
func isMirror(node, disk string) bool {
	return strings.HasPrefix(node, strings.Split(disk, "-")[0]+"-m") && !strings.HasSuffix(node, "-file")
}

// CopyBitmaps copies the sound bitmaps of the guest's disks to the nodes that mirror them. The
// mirrors must be ready: from then on each copy notices the guest's writes too. A bitmap is copied
// whole or not at all.
func (m *Monitor) CopyBitmaps(ctx context.Context) error {
	nodes, err := m.QueryTrackedNodes(ctx)
	for _, from := range nodes {
		for _, to := range nodes {
			if from.Device == "" || to.Device != "" || !isMirror(to.Name, from.Name) {
				continue
			}
			for _, b := range from.Bitmaps {
				if b.Sound() {
					err = errors.Join(err, m.Transaction(ctx, AddBitmap(to.Name, b), MergeBitmap(to.Name, b.Name, from.Name, b.Name)))
				}
			}
		}
	}
	return err
}
