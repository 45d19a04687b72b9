package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"quorate/test/kit/wait"
	"quorate/test/lab/box"
)

// readyLimit leaves room for a busy computer.
const readyLimit = 30 * time.Second

// AwaitReady waits until clusterd responds on every node. Up only starts the daemons.
func (l *Lab) AwaitReady(ctx context.Context) error {
	if l.o.NoDaemons {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	for _, node := range l.Nodes() {
		if err := l.awaitClusterd(ctx, node); err != nil {
			return fmt.Errorf("clusterd does not respond on %s (its log is %s): %w", node, l.LogPath(node, "clusterd"), err)
		}
	}
	return nil
}

// awaitClusterd returns the last error that clusterctl printed, also if ctx ends during a later call.
func (l *Lab) awaitClusterd(ctx context.Context, node string) error {
	var refusal error
	return wait.Poll(ctx, readyLimit, func() error {
		var stderr strings.Builder
		code, err := l.Exec(ctx, node, []string{"clusterctl", "node", "show"}, box.Stdio{Out: io.Discard, Err: &stderr})
		if err != nil {
			return errors.Join(err, refusal)
		}
		if code == 0 {
			return nil
		}
		refusal = fmt.Errorf("exit status %d: %s", code, strings.TrimSpace(stderr.String()))
		return refusal
	})
}
