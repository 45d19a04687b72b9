package qmp

import (
	"context"
	"slices"
)

// QueryChains returns the backing chain of each non-empty device, base node first (BlockStats in
// qapi/block-core.json, "backing").
func (m *Monitor) QueryChains(ctx context.Context) (chains [][]string, err error) {
	type node struct {
		Name    string `json:"node-name"`
		Backing *node  `json:"backing"`
	}
	var devices []*node
	err = m.Execute(ctx, "query-blockstats", nil, &devices)
	for _, n := range devices {
		var chain []string
		for ; n != nil && n.Name != ""; n = n.Backing {
			chain = append(chain, n.Name)
		}
		slices.Reverse(chain)
		if len(chain) > 0 {
			chains = append(chains, chain)
		}
	}
	return chains, err
}

// Snapshot puts an overlay that has no backing node on top of another block node, which becomes read-only.
type Snapshot struct {
	Node    string `json:"node"`
	Overlay string `json:"overlay"`
}

// Snapshot creates all snapshots atomically (transaction in qapi/transaction.json).
func (m *Monitor) Snapshot(ctx context.Context, all []Snapshot) error {
	var actions []map[string]any
	for _, s := range all {
		actions = append(actions, map[string]any{"type": "blockdev-snapshot", "data": s})
	}
	if len(actions) == 0 {
		return nil
	}
	return m.Execute(ctx, "transaction", map[string]any{"actions": actions}, nil)
}

// Commit copies the block node Top into Base, which is below it, in the chain that ends with Device.
type Commit struct {
	Job    string `json:"job-id"`
	Device string `json:"device"`
	Top    string `json:"top-node"`
	Base   string `json:"base-node"`
	// BackingFile is written to the header of the image above Top. It is empty if Top is Device.
	BackingFile string `json:"backing-file,omitempty"`
}

// BlockCommit begins a commit (block-commit in qapi/block-core.json). If Top is Device, the job becomes
// ready, and the guest continues with Base after JobComplete. Otherwise it concludes by itself.
// JobDismiss must follow in both cases.
func (m *Monitor) BlockCommit(ctx context.Context, c Commit) error {
	return m.Execute(ctx, "block-commit", struct {
		Commit
		AutoDismiss bool `json:"auto-dismiss"`
	}{Commit: c}, nil)
}
