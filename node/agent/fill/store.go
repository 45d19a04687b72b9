package fill

import (
	"context"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/agent/backupjob"
	"quorate/node/localdb"
	"quorate/node/options"
	"quorate/protection/store"
)

// ReplicasFolder is the directory on a volume that has a store of restore points for each peer.
const ReplicasFolder = ".replicas"

// StoreOf returns the store that has a restore point.
func StoreOf(ctx context.Context, db *localdb.Database, node options.Node, from *pb.FillSource) (*store.Store, error) {
	var target *pb.BackupTarget
	var volume string
	db.View(func(s *pb.State) {
		target = proto.CloneOf(s.BackupTargets[from.Target])
		volume = s.Peers[from.Peer].GetVolume()
	})
	switch {
	case target != nil:
		return backupjob.Targets{RunDir: node.RunDir}.Open(ctx, target, Stall)
	case volume != "":
		return store.New(store.Options{Dir: filepath.Join(node.StorageDir, volume, ReplicasFolder, from.Peer), Stall: Stall}), nil
	}
	return nil, catalog.FillSourceRemoved.Err(from.Target, from.Peer)
}
