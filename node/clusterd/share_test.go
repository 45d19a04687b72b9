package clusterd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	"quorate/node/options"
	"quorate/quorum/witness"
	"quorate/test/kit/wait"
)

// TestWitnessOnAShare checks that the witness can move to a share and away again, catches up there and
// survives a restart, and that an unsuitable share is refused before anything is written. The test vouches
// for its directory.
func TestWitnessOnAShare(t *testing.T) {
	dir, share := t.TempDir(), t.TempDir()
	var strict atomic.Bool
	n := startUnjoinedNode(t, dir, realGuardWhile(&strict))
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	if err := n.current().admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	set := func(mode, share string) error {
		_, err := n.api.QuorumSet(t.Context(), connect.NewRequest(&apipb.QuorumSetRequest{Mode: mode, Share: share}))
		return err
	}
	for _, bad := range []string{"", "relative"} {
		if err := set("node-and-share-majority", bad); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Fatalf("setting share %q = %v, want InvalidArgument", bad, err)
		}
	}
	strict.Store(true)
	if err := set("node-and-share-majority", share); !errors.Is(err, witness.ErrUnguarded) {
		t.Fatalf("setting an unguarded share = %v, want ErrUnguarded", err)
	}
	strict.Store(false)
	if left, err := os.ReadDir(share); err != nil || len(left) > 0 {
		t.Fatalf("refused share contains %v (error %v), want it empty", left, err)
	}
	if err := set("node-and-share-majority", share); err != nil {
		t.Fatal(err)
	}
	// A single node has quorum without the witness, so the witness stays a learner.
	online := func() {
		t.Helper()
		m := n.current()
		learned := func() bool {
			w := m.hosting.statuses()
			return len(w) == 1 && m.raft.Status().IsLeader && w[0].Applied >= m.raft.Status().Applied
		}
		if !wait.True(wait.Limit, func() bool { return learned() }) {
			w := m.hosting.Status(cluster.FirstWitness)
			t.Fatalf("the witness did not catch up with the leader: witness = %+v, hosted = %+v, node = %+v",
				w, m.hosting.statuses(), m.raft.Status())
		}
		if w := m.admin.Status().Quorum.Witness; w.State != "online" || w.Host != "s1" || w.Disk != "" || filepath.Dir(w.Share) != share {
			t.Fatalf("witness status = %v, want online on s1 in %s", w, share)
		}
	}
	online()
	if err := set("node-and-share-majority", ""); err != nil { // the share is already set
		t.Fatal(err)
	}
	n.Stop()
	n = startUnjoinedNode(t, dir)
	online()
	if err := set("node-majority", ""); err != nil {
		t.Fatal(err)
	}
	if q := n.current().admin.Status().Quorum; q.Witness.State != "none" || q.Total != 1 {
		t.Fatalf("quorum = %v, want no witness and 1 vote", q)
	}
}

// TestCreateWithAShare checks that a cluster can be created with its witness on a share, and that an invalid
// request creates no cluster.
func TestCreateWithAShare(t *testing.T) {
	share := t.TempDir()
	var strict atomic.Bool
	n := startUnjoinedNode(t, t.TempDir(), realGuardWhile(&strict))
	create := func(r *apipb.CreateRequest) error {
		return n.api.CreateCluster(t.Context(), r, func(*apipb.Progress) error { return nil })
	}
	for want, r := range map[string]*apipb.CreateRequest{
		"not an absolute path": {Name: "c", Share: "relative"},
		"no disk":              {Name: "c", Share: share, Witness: "Cluster Disk 1"},
		"the mode":             {Name: "c", Share: share, Quorum: "node-majority"},
		"invalid quorum mode":  {Name: "c", Quorum: "most"},
	} {
		if err := create(r); connect.CodeOf(err) != connect.CodeInvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("create(%v) = %v, want InvalidArgument with %q", r, err, want)
		}
	}
	strict.Store(true)
	if err := create(&apipb.CreateRequest{Name: "c", Share: share}); !errors.Is(err, witness.ErrUnguarded) {
		t.Errorf("create with an unguarded share = %v, want ErrUnguarded", err)
	}
	strict.Store(false)
	if n.current() != nil {
		t.Fatal("a cluster was founded although its share was refused")
	}
	answerAsNoded(t, n, n.opt.KeeperPort)
	if err := create(&apipb.CreateRequest{Name: "c", Share: share}); err != nil {
		t.Fatal(err)
	}
	if q := n.current().admin.Status().Quorum; q.Mode != "node-and-share-majority" || filepath.Dir(q.Witness.Share) != share {
		t.Fatalf("quorum = %v, want node-and-share-majority in %s", q, share)
	}
}

// realGuardWhile makes a node check the file system of a share only while strict is true.
func realGuardWhile(strict *atomic.Bool) func(*options.Node) {
	return func(o *options.Node) {
		o.ShareGuard = func(dir string) error {
			if strict.Load() {
				return witness.Guarded(dir)
			}
			return nil
		}
	}
}
