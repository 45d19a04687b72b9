package qmp

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// OwnBitmap is the name prefix of the dirty bitmaps that are carried along when a VM is migrated or its
// storage is moved.
const OwnBitmap = "quorate-"

// Bitmap is a record of the writes to a block node (BlockDirtyInfo in qapi/block-core.json).
type Bitmap struct {
	Name string `json:"name"`
	// Granularity is the number of bytes that one bit covers.
	Granularity  int64 `json:"granularity"`
	Recording    bool  `json:"recording"`
	Busy         bool  `json:"busy"`
	Inconsistent bool  `json:"inconsistent"`
}

// Sound reports whether the bitmap belongs to Quorate and still records every write.
func (b Bitmap) Sound() bool {
	return strings.HasPrefix(b.Name, OwnBitmap) && b.Recording && !b.Busy && !b.Inconsistent
}

// TrackedNode is a block node with its dirty bitmaps.
type TrackedNode struct {
	BlockNode
	Bitmaps []Bitmap `json:"dirty-bitmaps"`
	// Device is the path or ID of the guest device that uses the node, or empty if none does.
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
			nodes[at].Device = strings.TrimSuffix(d.Device, "/virtio-backend") // the drive property is on the parent device
		}
	}
	return nodes, err
}

// Action is a part of a transaction (TransactionAction in qapi/transaction.json).
type Action struct {
	Type string         `json:"type"`
	Data map[string]any `json:"data"`
}

// Transaction executes all actions atomically.
func (m *Monitor) Transaction(ctx context.Context, actions ...Action) error {
	if len(actions) == 0 {
		return nil
	}
	return m.Execute(ctx, "transaction", map[string]any{"actions": actions}, nil)
}

// AddBitmap returns the action that adds an empty bitmap to a node.
func AddBitmap(node string, b Bitmap) Action {
	return Action{
		"block-dirty-bitmap-add", map[string]any{"node": node, "name": b.Name, "granularity": b.Granularity, "disabled": !b.Recording},
	}
}

// MergeBitmap returns the action that merges one bitmap into another.
func MergeBitmap(node, name, fromNode, fromName string) Action {
	return Action{
		"block-dirty-bitmap-merge", map[string]any{
			"node": node, "target": name, "bitmaps": []any{map[string]string{"node": fromNode, "name": fromName}},
		},
	}
}

// RemoveBitmap removes a bitmap that is not busy.
func (m *Monitor) RemoveBitmap(ctx context.Context, node, name string) error {
	return m.Execute(ctx, "block-dirty-bitmap-remove", map[string]any{"node": node, "name": name}, nil)
}

// isMirror reports whether node is the copy of a disk's node that a storage move creates. It relies on the
// naming of resources/vm: disk1-m7 mirrors disk1 or disk1-m3.
func isMirror(node, disk string) bool {
	return strings.HasPrefix(node, strings.Split(disk, "-")[0]+"-m") && !strings.HasSuffix(node, "-file")
}

// CopyBitmaps copies the valid bitmaps of the guest's disks to their mirror nodes. The mirrors must be ready,
// so that each copy records the guest's writes from then on. Each bitmap is copied atomically.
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
