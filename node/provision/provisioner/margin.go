package provisioner

import (
	"context"
	"sync"

	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
)

// SpaceForCopies implements provision.Node.
func (n *Node) SpaceForCopies(volume string) (int64, error) {
	return n.Agent.Bin(volume).SpaceForCopies()
}

// GuardSpace implements provision.Node.
func (n *Node) GuardSpace(ctx context.Context, volume string) (guarded context.Context, end func() error) {
	guarded, abort := context.WithCancel(ctx)
	watching, stopWatching := context.WithCancel(ctx)
	refusal := rpcerr.Refused(catalog.CopyReachedMargin.Err(volume))
	// Whichever comes first decides. The watcher may hang on the volume, so end does not wait for it.
	var decided sync.Once
	var outcome error
	go func() {
		if n.Agent.Bin(volume).AwaitMargin(watching) {
			decided.Do(func() { outcome = refusal; abort() })
		}
	}()
	return guarded, func() error {
		stopWatching()
		decided.Do(func() {})
		return outcome
	}
}
