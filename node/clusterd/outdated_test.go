package clusterd

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/options"
	"quorate/resources/vm"
	"quorate/test/kit/port"
	"quorate/test/kit/wait"
)

// startUnjoinedNode starts a clusterd without a noded, with its own directories and ports. The functions change its options.
func startUnjoinedNode(t *testing.T, dir string, changes ...func(*options.Node)) *Node {
	t.Helper()
	opt := options.Node{
		Name: "s1", StateDir: filepath.Join(dir, "state"), RunDir: filepath.Join(dir, "run"), EtcDir: dir, StorageDir: dir,
		Listen: fmt.Sprintf("127.0.0.1:%d", port.Reserve(t)), KeeperPort: port.Reserve(t), GossipPort: port.Reserve(t),
		Profile:    "fast",
		Accel:      vm.AccelTCG, // the probe takes seconds if /dev/kvm cannot run guests
		ShareGuard: func(string) error { return nil },
	}
	for _, change := range changes {
		change(&opt)
	}
	n, err := New(opt)
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Stop)
	return n
}

// isTooOld waits until a node reports that it must be upgraded and has stopped participating in the cluster.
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

// TestOutdatedNodeAsksForUpgrade checks that a command or database from a later version stops the node's
// membership but not clusterd, which reports the remedy, also after a restart.
func TestOutdatedNodeAsksForUpgrade(t *testing.T) {
	dir := t.TempDir()
	n := startUnjoinedNode(t, dir)
	if err := n.Found(t.Context(), "c", cluster.Format); err != nil {
		t.Fatal(err)
	}
	m := n.current()
	if err := m.admin.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.db.View(func(s *pb.State) {
		if cluster.FormatOf(s) != cluster.Format {
			t.Errorf("database format of a new cluster = %d, want %d", cluster.FormatOf(s), cluster.Format)
		}
	})
	later := &pb.Command{Id: 7}
	later.ProtoReflect().SetUnknown(protowire.AppendVarint(protowire.AppendTag(nil, 500, protowire.VarintType), 1))
	data, err := proto.Marshal(later)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := m.raft.Propose(t.Context(), 7, data); err == nil {
		t.Fatal("Propose of a command from a later version succeeded")
	}
	isTooOld(t, n)
	n.Stop()
	isTooOld(t, startUnjoinedNode(t, dir))

	// The same with a snapshot.
	dir = t.TempDir()
	n = startUnjoinedNode(t, dir)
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
	if err := n.prepareLog(t.Context(), n.opt.LogPath(), logOptions(id), snap); err != nil {
		t.Fatal(err)
	}
	isTooOld(t, startUnjoinedNode(t, dir))
}

// TestClusterBeginsInTheFormatThatItIsGiven checks that a cluster can be created with an older format, so
// that older nodes can join.
func TestClusterBeginsInTheFormatThatItIsGiven(t *testing.T) {
	n := startUnjoinedNode(t, t.TempDir())
	if err := n.Found(t.Context(), "c", cluster.PreviousFormat); err != nil {
		t.Fatal(err)
	}
	n.current().db.View(func(s *pb.State) {
		if cluster.FormatOf(s) != cluster.PreviousFormat {
			t.Errorf("database format = %d, want %d", cluster.FormatOf(s), cluster.PreviousFormat)
		}
	})
}
