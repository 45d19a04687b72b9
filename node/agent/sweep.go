package agent

import (
	"os"
	"time"

	"quorate/resources/vm"
)

// sweepInterval is the least time between two searches of a volume for incomplete VMs.
const sweepInterval = 5 * time.Second

// uploadSweepInterval is the time between two searches of a volume for abandoned uploads.
const uploadSweepInterval = time.Hour

// volumeSweep is the result of the last scan of a volume.
type volumeSweep struct {
	at       time.Time
	modified time.Time // of the volume's root
	remains  bool
	uploads  time.Time // when abandoned uploads were last removed
}

// sweepIncomplete frees the space of copies whose node or clusterd has died, and of abandoned uploads. Except for the
// rare search for uploads, it opens no file on a volume whose root is unchanged and had no such copy.
func (a *Agent) sweepIncomplete(volume string, last *volumeSweep) {
	now, root := a.now(), a.Bin(volume).Volume
	if !last.at.IsZero() && now.Sub(last.at) < sweepInterval {
		return
	}
	last.at = now
	if now.Sub(last.uploads) >= uploadSweepInterval {
		last.uploads = now
		a.recordResult("to remove abandoned uploads from "+volume, a.Uploads.Clean(a.MediaOn(volume).Store, now))
	}
	if info, err := os.Stat(root); err == nil && (last.remains || !info.ModTime().Equal(last.modified)) {
		last.modified = info.ModTime()
		last.remains, err = vm.SweepIncomplete(root)
		a.recordResult("to remove incomplete copies from "+volume, err)
	}
}
