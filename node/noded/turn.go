package noded

import (
	"context"
	"fmt"
)

// Each volume is attached and detached independently, so an unresponsive LUN does not delay the others. An
// operation on all volumes waits for no LUN: it cancels the attempts in progress.

// lockAllVolumes waits until no volume is being attached or detached, and blocks such operations until done
// is called.
func (k *Keeper) lockAllVolumes() (done func()) {
	k.mu.Lock()
	k.cancelAttach()
	k.mu.Unlock()
	k.attaching.Lock()
	k.mu.Lock()
	k.attachCtx, k.cancelAttach = context.WithCancel(context.Background())
	k.mu.Unlock()
	return k.attaching.Unlock
}

// lockVolume locks a volume for attaching, detaching or repair. The returned context ends with ctx, or when a
// caller waits in lockAllVolumes.
func (k *Keeper) lockVolume(ctx context.Context, volume string) (_ context.Context, done func(), err error) {
	k.attaching.RLock()
	end, err := k.volumeLocks.take(ctx, volume)
	if err != nil {
		k.attaching.RUnlock()
		return nil, nil, fmt.Errorf("volume %q: %w", volume, err)
	}
	k.mu.Lock()
	patience := k.attachCtx
	k.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(patience, cancel)
	return ctx, func() {
		stop()
		cancel()
		end()
		k.attaching.RUnlock()
	}, nil
}
