package clusterd

import (
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/node/options"
	"quorate/node/storage"
	"quorate/quorum/witness"
)

// TestDirectoryIsTestedBeforeItIsAVolume checks that a directory that cannot be shared is refused by name and
// left unchanged, and that a single node accepts a directory that the operator vouches for.
func TestDirectoryIsTestedBeforeItIsAVolume(t *testing.T) {
	var shared atomic.Bool
	n := startUnjoinedNode(t, t.TempDir(), func(o *options.Node) {
		o.DirectoryGuard = func(dir string) (string, error) {
			if shared.Load() {
				return "nfs4", nil
			}
			return witness.Shared(dir)
		}
	})
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	m := n.current()
	if err := m.admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	adopt := func(dir string) (func(bool), error) {
		_, end, err := storage.AdoptDirectory(t.Context(), m.admin, dir)
		return end, err
	}
	left := func() int {
		t.Helper()
		names, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		return len(names)
	}
	for _, bad := range []string{"relative", dir + "/"} {
		if _, err := adopt(bad); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("adopt(%q) = %v, want InvalidArgument", bad, err)
		}
	}
	if _, err := adopt(dir); connect.CodeOf(err) != connect.CodeFailedPrecondition || !errors.Is(err, witness.ErrUnshared) || left() > 0 {
		t.Fatalf("AdoptDirectory of a local directory = %v and left %d files, want FailedPrecondition with ErrUnshared and none", err, left())
	}
	shared.Store(true)
	end, err := adopt(dir)
	if err != nil || left() != 1 {
		t.Fatalf("AdoptDirectory of a shared directory = %v and left %d files, want nil and only the marker", err, left())
	}
	if _, err := adopt(dir); err == nil || !strings.Contains(err.Error(), "already a volume of a cluster") {
		t.Fatalf("second AdoptDirectory = %v, want an error that the directory is already a volume", err)
	}
	end(false)
	if left() > 0 {
		t.Fatal("the marker file is left after the adoption was abandoned")
	}
	answer := func(q *apipb.AnswerDirectoryRequest) (*apipb.AnswerDirectoryResponse, error) {
		res, err := n.api.AnswerDirectory(t.Context(), connect.NewRequest(q))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	if _, err := answer(&apipb.AnswerDirectoryRequest{Path: dir, Test: "../x"}); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("AnswerDirectory with a test outside the directory = %v, want InvalidArgument", err)
	}
	if res, err := answer(&apipb.AnswerDirectoryRequest{Path: dir, Test: "x", Nonce: "n"}); err != nil ||
		!strings.Contains(res.Error, "a different directory") {
		t.Errorf("AnswerDirectory for a test of a different directory = %v, %v, want a response that says \"a different directory\"", res, err)
	}
}
