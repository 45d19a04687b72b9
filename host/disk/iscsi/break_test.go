//go:build cgo

package iscsi

import (
	"context"
	"testing"

	"quorate/host/disk"
	"quorate/test/lab/tgt/tgttest"
)

// breakSession pauses the target until the initiator abandons the session, and then resumes it. The result is
// a new session to a target that did not restart.
func breakSession(t *testing.T, ctx context.Context, target tgttest.Target, l disk.LUN) {
	t.Helper()
	old := l.(disk.Sessioned).Session()
	must(t, target.Pause())
	if err := l.ReadAt(ctx, make([]byte, 512), 0); err == nil {
		t.Fatal("ReadAt from a paused target succeeded, want an error")
	}
	must(t, target.Resume())
	for l.(disk.Sessioned).Session() == old {
		_ = l.ReadAt(ctx, make([]byte, 512), 0)
	}
}
