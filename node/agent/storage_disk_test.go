package agent

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.uber.org/zap"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/options"
)

func TestLeftoverDiskWaitsForVolumesWhoseVMsMayUseIt(t *testing.T) {
	for _, c := range []struct {
		otherVolume   string
		isLate, stays bool
	}{{cluster.Closed, true, true}, {cluster.Closed, false, false}, {"direct", true, false}} {
		root := t.TempDir()
		a := &Agent{
			Server: &Server{Opt: options.Node{StorageDir: root}}, ID: &trust.Identity{NodeID: 1}, Log: zap.NewNop(), DB: localdb.New(),
		}
		a.DB.View(func(s *pb.State) {
			s.Volumes = map[string]*pb.Volume{
				"Volume1": {Status: map[uint64]*pb.VolumeStatus{1: {State: "direct"}}},
				"Volume2": {Status: map[uint64]*pb.VolumeStatus{1: {State: c.otherVolume}}},
			}
		})
		path := filepath.Join(root, "Volume1", "web", "data.raw")
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Mkdir(root+"/Volume2", 0o700))
		if err != nil {
			t.Fatal(err)
		}
		err = newStorageMoves(a).removeFiles(cluster.RemoveLeftover{Volume: "Volume1", Folder: "web", File: "data.raw"}, c.isLate)
		if _, absent := os.Stat(path); (absent == nil) != c.stays || (err != nil) != c.stays {
			t.Errorf("%+v: the removal returned %v, and the file stays: %v", c, err, absent == nil)
		}
	}
}
