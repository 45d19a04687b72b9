package node

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/options"
	"quorate/internal/testkit/wait"
	"quorate/resources/vm"
)

// alone is a clusterd without a noded, in folders and at ports of its own.
func alone(t *testing.T, dir string) *Node {
	t.Helper()
	port := func() int {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		return l.Addr().(*net.TCPAddr).Port
	}
	n, err := New(options.Node{
		Name: "s1", StateDir: filepath.Join(dir, "state"), RunDir: filepath.Join(dir, "run"), EtcDir: dir, StorageDir: dir,
		Listen: fmt.Sprintf("127.0.0.1:%d", port()), KeeperPort: port(), GossipPort: port(), Profile: "fast",
		Accel:      vm.AccelTCG, // the probe takes seconds where /dev/kvm runs no guest
		ShareGuard: func(string) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return n
}

// isTooOld waits until a node says that it must be upgraded, and has no part in the
// cluster.
func isTooOld(t *testing.T, n *Node) {
	t.Helper()
	var err error
	if !wait.True(wait.Limit, func() bool {
		_, err = n.Joined()
		return errors.Is(err, cluster.ErrTooNew) && strings.Contains(err.Error(), "format")
	}) {
		t.Fatalf("Joined() = %v, want ErrTooNew with the format", err)
	}
}

// TestNodeThatIsTooOldSaysSo: a command and a database of a later version end a node's
// part in the cluster and not its clusterd, which says what is to be done; so it does
// after a restart.
func TestNodeThatIsTooOldSaysSo(t *testing.T) {
	dir := t.TempDir()
	n := alone(t, dir)
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	m := n.current()
	if err := m.admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.db.View(func(s *pb.State) {
		if cluster.FormatOf(s) != cluster.Format {
			t.Errorf("a new cluster's database is of format %d", cluster.FormatOf(s))
		}
	})
	later := &pb.Command{Id: 7}
	later.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 500, protowire.VarintType), 1))
	data, err := proto.Marshal(later)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.raft.Propose(t.Context(), 7, data); err == nil {
		t.Fatal("it was understood")
	}
	isTooOld(t, n)
	n.Stop()
	isTooOld(t, alone(t, dir))

	// The same with a snapshot.
	dir = t.TempDir()
	n = alone(t, dir)
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	id := n.current().id
	n.Stop()
	db := cluster.Found(&pb.Cluster{Id: id.ClusterID, Name: "c", Format: cluster.Format + 1}, &pb.Node{Id: 1, Name: "s1"})
	snap, err := foundingSnapshot(db, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := prepareLog(t.Context(), n.opt.LogPath(), logOptions(id), snap); err != nil {
		t.Fatal(err)
	}
	isTooOld(t, alone(t, dir))
}

// TestClusterBeginsInTheFormatThatItIsGiven, so that nodes of an older version can join.
func TestClusterBeginsInTheFormatThatItIsGiven(t *testing.T) {
	n := alone(t, t.TempDir())
	if err := n.Found(t.Context(), "c", cluster.OldestFormat); err != nil {
		t.Fatal(err)
	}
	n.current().db.View(func(s *pb.State) {
		if cluster.FormatOf(s) != cluster.OldestFormat {
			t.Errorf("the database is of format %d, and not %d", cluster.FormatOf(s), cluster.OldestFormat)
		}
	})
}
