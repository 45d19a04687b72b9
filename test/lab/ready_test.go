package lab

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/wait"
)

// lateClusterctl fails three times on each node, and always if the node has the file /run/mute.
const lateClusterctl = `#!/bin/sh
echo call >>/run/calls
[ ! -e /run/mute ] && [ "$(wc -l </run/calls)" -gt 3 ] && exit 0
echo "no socket" >&2
exit 1
`

func TestAwaitReadyWaitsForEveryNode(t *testing.T) {
	bin, err := os.MkdirTemp("/var/tmp", "bin")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(bin) })
	for _, d := range daemons {
		must(t, os.WriteFile(filepath.Join(bin, d), []byte("#!/bin/sh\nexec sleep 1000\n"), 0o755))
	}
	must(t, os.WriteFile(filepath.Join(bin, "clusterctl"), []byte(lateClusterctl), 0o755))
	l := raise(t, func(o *Options) {
		o.Bin = bin
		o.NoDaemons = false
	})

	must(t, l.AwaitReady(testContext(t)))
	for _, node := range l.Nodes() {
		if calls, _ := sh(t, l, node, "wc -l </run/calls"); calls != "4" {
			t.Errorf("AwaitReady returned after %q calls on %s, want 4", calls, node)
		}
	}

	sh(t, l, "s2", "touch /run/mute")
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- l.AwaitReady(ctx) }()
	wait.For(t, "s2 has refused a call, and has got another", func() bool {
		_, code := sh(t, l, "s2", `[ "$(wc -l </run/calls)" -ge 6 ]`)
		return code == 0
	})
	cancel()
	err = <-result
	if !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "on s2") || !strings.Contains(err.Error(), "no socket") {
		t.Errorf("AwaitReady with a mute s2 = %v, want the cancellation, the node and its last error", err)
	}
}
