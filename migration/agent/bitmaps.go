package agent

import (
	"context"
	"regexp"
	"sync/atomic"
	"time"

	"quorate/host/qemu/qmp"
)

// movedSuffix is the part of a block node's name that a storage move has added. The node of the
// same disk in a new process does not have it.
var movedSuffix = regexp.MustCompile(`-m\d+`)

// maxBitmapBits limits the dirty bitmaps that migrate with a VM. They are sent while it is paused: at most 1
// MiB, which takes 8 ms at 1 Gbit/s.
const maxBitmapBits = 8 << 20

// bitmapAlias is BitmapMigrationNodeAlias of QEMU's qapi/migration.json.
type bitmapAlias struct {
	Node    string              `json:"node-name"`
	Alias   string              `json:"alias"`
	Bitmaps []map[string]string `json:"bitmaps"`
}

// bitmapsToCarry returns the backup bitmaps that migrate with a VM. The target needs no setting for them, and
// drops them if it has no block node of that name. Without its bitmap, the next backup merely reads the whole
// disk.
func bitmapsToCarry(ctx context.Context, mon *qmp.Monitor) ([]bitmapAlias, error) {
	nodes, err := mon.QueryTrackedNodes(ctx)
	out, room := []bitmapAlias{}, int64(maxBitmapBits)
	for _, n := range nodes {
		a := bitmapAlias{Node: n.Name, Alias: movedSuffix.ReplaceAllString(n.Name, "")}
		for _, b := range n.Bitmaps {
			if bits := n.Image.VirtualSize / max(b.Granularity, 1); n.Device != "" && b.Sound() && bits <= room {
				room -= bits
				a.Bitmaps = append(a.Bitmaps, map[string]string{"name": b.Name, "alias": b.Name})
			}
		}
		if len(a.Bitmaps) > 0 {
			out = append(out, a)
		}
	}
	return out, err
}

// Limits of bitmapStall.
const (
	// stallTime is how long the remaining memory must stay small before a stall is assumed.
	stallTime = 500 * time.Millisecond
	// littleMemory is the threshold for little remaining memory, in bytes. The threshold is higher if the
	// link carries more within littlePause.
	littleMemory = 1 << 20
	littlePause  = 15 * time.Millisecond
	// anyPause is QEMU's highest downtime-limit, in milliseconds (MAX_MIGRATE_DOWNTIME).
	anyPause = 2_000_000
)

// bitmapStall detects a migration that cannot finish only because of its bitmaps. QEMU counts each bit as a
// remaining byte (dirty_bitmap_save_pending in its migration/block-dirty-bitmap.c), sends none before the
// pause, and pauses only if everything remaining fits the downtime limit at the recent rate. Once the memory
// is sent that rate is low, so it would wait forever.
type bitmapStall struct {
	carried atomic.Bool
	// Used by the watcher's goroutine.
	peak  float64   // the highest rate, in bytes per second
	since time.Time // since when little memory is left
}

// stalled reports whether QEMU's limit of the pause must be lifted now.
func (b *bitmapStall) stalled(now time.Time, info qmp.MigrationInfo) bool {
	b.peak = max(b.peak, info.RAM.Mbps*1e6/8)
	little := info.Status == qmp.MigrationActive && float64(info.RAM.Remaining) <= max(littleMemory, b.peak*littlePause.Seconds())
	if !little || !b.carried.Load() {
		b.since = time.Time{}
		return false
	}
	if b.since.IsZero() {
		b.since = now
	}
	return now.Sub(b.since) >= stallTime
}

// endStall lets QEMU finish a stalled migration. After an error, the next report retries.
func (s *Source) endStall(ctx context.Context, r report) {
	if s.bitmaps.stalled(time.Now(), r.info) {
		_ = s.qmp(ctx, func(m *qmp.Monitor) error {
			return m.MigrateSetParameters(ctx, map[string]any{"downtime-limit": anyPause})
		})
	}
}
