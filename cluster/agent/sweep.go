package agent

import (
	"os"
	"time"

	"quorate/resources/vm"
)

// sweepInterval is the least time between two searches of a volume for incomplete VMs.
const sweepInterval = 5 * time.Second

// volumeSweep is the result of the last scan of a volume.
type volumeSweep struct {
	at       time.Time
	modified time.Time // of the volume's root
	remains  bool
}

// sweepIncomplete frees the space of copies whose node or clusterd has died. It opens no file on a volume
// whose root is unchanged and had no such copy.
func (a *Agent) sweepIncomplete(volume string, last *volumeSweep) {
	now, root := a.now(), a.Bin(volume).Volume
	if !last.at.IsZero() && now.Sub(last.at) < sweepInterval {
		return
	}
	last.at = now
	if info, err := os.Stat(root); err == nil && (last.remains || !info.ModTime().Equal(last.modified)) {
		last.modified = info.ModTime()
		last.remains, err = vm.SweepIncomplete(root)
		a.recordResult("to remove incomplete copies from "+volume, err)
	}
}
