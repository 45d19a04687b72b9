package agent

import (
	"context"
	"regexp"
	"time"

	"quorate/internal/qmp"
)

// movedSuffix is the part of a block node's name that a storage move has added. The node of the
// same disk in a new process does not have it.
var movedSuffix = regexp.MustCompile(`-m\d+`)

// bitmapRate is how many bits of dirty bitmaps may move for each second of the allowed pause.
const bitmapRate = 20 << 20

// bitmapAlias is BitmapMigrationNodeAlias of QEMU's qapi/migration.json.
type bitmapAlias struct {
	Node    string              `json:"node-name"`
	Alias   string              `json:"alias"`
	Bitmaps []map[string]string `json:"bitmaps"`
}

// bitmapsToCarry returns the bitmaps of backups that move with a machine. The target needs no setting
// for them, and drops them if it has no node of that name. A bitmap that stays behind only makes the
// next backup read the whole disk.
func bitmapsToCarry(ctx context.Context, mon *qmp.Monitor, pause time.Duration, rate int64) ([]bitmapAlias, error) {
	nodes, err := mon.QueryTrackedNodes(ctx)
	out, room := []bitmapAlias{}, int64(pause.Seconds()*float64(min(bitmapRate, bandwidth(rate)/4)))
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
