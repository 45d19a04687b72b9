package rehearsal

import (
	"cmp"
	"math"
	"time"

	"quorate/cluster/api/apipb"
	"quorate/cluster/report"
	"quorate/internal/catalog"
)

// The defaults and limits of a request.
const (
	maxVMs        = 1000
	defaultAtOnce = 4
	// maxRunning limits the rehearsed VMs that run on a node, including those that are kept.
	maxRunning = 64
	minWatch   = time.Second
	maxWatch   = 2 * time.Hour
	maxKeep    = 24 * time.Hour
	// minOverlay, in bytes, is enough for the firmware's variables, the TPM and the tables of empty overlays.
	minOverlay     = 16 << 20
	defaultOverlay = 4 << 30
	maxOverlay     = 1 << 40
)

// options are the checked settings of a rehearsal.
type options struct {
	atOnce      int
	isolated    bool
	watch, keep time.Duration
	overlay     int64 // in bytes; 0: see overlayFor
}

func optionsOf(r *apipb.RehearsalStartRequest) (options, error) {
	o := options{
		atOnce: cmp.Or(int(r.AtOnce), defaultAtOnce), isolated: r.IsolatedNetwork, overlay: r.OverlayBytes,
		watch: cmp.Or(durationOf(r.WatchMs), report.DefaultWatch), keep: durationOf(r.KeepMs),
	}
	switch {
	case len(r.Vms) == 0 || len(r.Vms) > maxVMs:
		return o, catalog.RehearsalVMCount.Err(maxVMs, len(r.Vms))
	case o.atOnce < 1 || o.atOnce > maxRunning:
		return o, catalog.RehearsalAtOnce.Err(o.atOnce, maxRunning)
	case o.watch < minWatch || o.watch > maxWatch:
		return o, catalog.RehearsalWatchTime.Err(o.watch, minWatch, maxWatch)
	case o.keep < 0 || o.keep > maxKeep:
		return o, catalog.RehearsalKeepTime.Err(o.keep, maxKeep)
	case o.overlay != 0 && (o.overlay < minOverlay || o.overlay > maxOverlay):
		return o, catalog.RehearsalOverlaySize.Err(o.overlay, minOverlay, maxOverlay)
	}
	return o, nil
}

// durationOf converts milliseconds without an overflow.
func durationOf(ms int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -most), most)) * time.Millisecond
}
