package clusterd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/cluster/trust"
	"quorate/node/options"
)

// foundedLog returns a log with a one-node database and one command that is not known to be committed.
func foundedLog(t *testing.T) consensus.State {
	t.Helper()
	db := cluster.Found(&pb.Cluster{Id: "c1", Name: "cl"}, &pb.Node{Id: 1, Name: "s1"})
	snap, err := foundingSnapshot(db, 1)
	if err != nil {
		t.Fatal(err)
	}
	cmd, err := proto.Marshal(&pb.Command{Id: 7, Kind: &pb.Command_CsvEnable{CsvEnable: &pb.CsvEnable{Enabled: true}}})
	if err != nil {
		t.Fatal(err)
	}
	return consensus.State{
		Snapshot: snap, Hard: &raftpb.HardState{Term: proto.Uint64(4), Commit: proto.Uint64(1)},
		Entries: []*raftpb.Entry{{Index: proto.Uint64(2), Term: proto.Uint64(4), Type: raftpb.EntryNormal.Enum(), Data: cmd}},
	}
}

// TestForceKeepsWhatMayHaveBeenCommitted checks that forcing quorum applies entries that a majority may have
// stored, and that the new log starts after the end of the old one.
func TestForceKeepsWhatMayHaveBeenCommitted(t *testing.T) {
	snap, err := forcedSnapshot(foundedLog(t), 1, 5, 0)
	if err != nil {
		t.Fatal(err)
	}
	db := cluster.NewDatabase()
	if err := db.Restore(snap.Data); err != nil {
		t.Fatal(err)
	}
	meta := snap.GetMetadata()
	if s := db.State(); !s.Cluster.CsvEnabled || s.Cluster.Incarnation != 1<<16+1 {
		t.Fatalf("cluster after force = %v, want CSV enabled and incarnation %d", s.Cluster, 1<<16+1)
	}
	if v := meta.GetConfState().GetVoters(); meta.GetIndex() != 3 || meta.GetTerm() != 5 || len(v) != 1 || v[0] != 1 {
		t.Fatalf("snapshot metadata = %v, want index 3, term 5 and voters [1]", meta)
	}
}

// TestRecordedIncarnationSurvivesCrash checks that a node that has recorded a later incarnation never uses its
// old log again, wherever it was interrupted.
func TestRecordedIncarnationSurvivesCrash(t *testing.T) {
	dir := t.TempDir()
	n := &Node{opt: options.Node{StateDir: dir}}
	old := foundedLog(t)
	if got, err := n.incarnationOf(old); err != nil || got != 0 {
		t.Fatalf("incarnationOf = %d, %v, want 0, nil", got, err)
	}
	if err := saveIncarnation(n.opt.IncarnationPath(), 1); err != nil {
		t.Fatal(err)
	}
	if _, err := n.incarnationOf(old); !errors.Is(err, cluster.ErrSuperseded) {
		t.Fatalf("incarnationOf the old log = %v, want ErrSuperseded", err)
	}
	snap, err := forcedSnapshot(old, 1, 5, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := n.incarnationOf(consensus.State{Snapshot: snap}); err != nil || got != 1<<16+1 {
		t.Fatalf("incarnationOf the forced log = %d, %v, want %d, nil", got, err, 1<<16+1)
	}
	opt := logOptions(&trust.Identity{ClusterID: "c1", NodeID: 1})
	if err := os.WriteFile(n.opt.LogPath(), []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := n.archiveLog(context.Background(), n.opt.LogPath(), opt); err != nil {
		t.Fatal(err)
	}
	if kept, err := os.ReadFile(filepath.Join(dir, "raft.log.superseded")); err != nil || string(kept) != "old" {
		t.Fatalf("archived log = %q, %v, want \"old\"", kept, err)
	}
	if got, err := n.incarnationOf(consensus.State{Snapshot: &raftpb.Snapshot{}}); err != nil || got != 1 {
		t.Fatalf("incarnationOf an empty log = %d, %v, want 1, nil", got, err)
	}
}
