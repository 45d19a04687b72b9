package noded

import (
	"context"
	"errors"
	"time"

	"quorate/host/disk"
	"quorate/node/noded/keeperpb"
)

const (
	// changeLimit is how long after its first failure a command is retried while another path to the LUN
	// responds. changePause is the delay between attempts.
	changeLimit = 3 * time.Second
	changePause = 10 * time.Millisecond
)

// retryOnOtherPath runs a command, and retries it if its path was lost and the LUN has another. A path change
// thus causes neither an error nor a redirection. err is the error of a failed first attempt, or nil.
func (g *gate) retryOnOtherPath(ctx context.Context, err error, do func() error) error {
	if err == nil {
		if err = do(); err == nil {
			return nil
		}
	}
	paths, several := g.LUN().(disk.Multipath)
	for end := time.Now().Add(changeLimit); several && errors.Is(err, disk.ErrPathLost) && paths.Reachable() && time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return err
		case <-time.After(changePause):
		}
		next := do()
		if next != nil && !errors.Is(next, disk.ErrFenced) && disk.Uncertain(err) && !disk.Uncertain(next) {
			if !errors.Is(next, disk.ErrPathLost) {
				break
			}
			continue // the caller must learn that the earlier attempt may still take effect
		}
		err = next
	}
	return err
}

// inherit records that the previous noded may have left writes on another path. The reset at this process's
// start came before that path's registration was removed, so it may not have ended all of them.
func (g *gate) inherit() {
	if disk.HasPaths(g.LUN()) {
		g.uncertain.Store(true)
	}
}

// paths returns the paths to the LUNs of volumes and groups that have several.
func (k *Keeper) paths() (out []*keeperpb.LunPath) {
	var gates []*gate
	k.mu.Lock()
	for _, a := range k.volumes {
		gates = append(gates, a.gate)
	}
	for _, d := range k.disks {
		gates = append(gates, d.gate)
	}
	k.mu.Unlock()
	for _, g := range gates {
		for _, p := range disk.PathsOf(g.LUN()) {
			out = append(out, &keeperpb.LunPath{
				Lun: p.LUN, Portal: p.Portal, State: string(p.State), Access: p.Access, LatencyUs: p.Latency.Microseconds(), Reason: p.Reason,
			})
		}
	}
	return out
}
