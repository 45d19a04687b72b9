package member

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
	"quorate/node/member/knowndir"
)

// directoryRecordTimeout is how long a directory check waits for the database to record the directory. The
// next check retries.
const directoryRecordTimeout = 2 * time.Second

// CheckDirectory returns an error if a directory of this node's configuration is a mount point whose share is not mounted. It hangs
// as long as the directory's file system does.
func (m *Member) CheckDirectory(dir string) error {
	if dir = filepath.Clean(dir); agent.IsBelow(m.Server.Opt.StateDir, dir) {
		return nil
	}
	var expected []knowndir.Record
	m.DB.View(func(s *pb.State) {
		for _, k := range cluster.ExpectedDirectories(s, m.ID.NodeName, dir) {
			expected = append(expected, knowndir.Record{ID: k.Id, MountPoint: k.MountPoint, Source: k.Source})
		}
	})
	found, err := knowndir.Check(m.Server.Opt.StateDir, dir, expected)
	if err != nil || found.ID == "" {
		return err
	}
	seen := &pb.KnownDirectory{
		Node: m.ID.NodeName, Path: dir, Id: found.ID, MountPoint: found.MountPoint, Source: found.Source, Remote: found.Remote,
	}
	isNew := false
	m.DB.View(func(s *pb.State) {
		isNew = !slices.ContainsFunc(s.Directories, func(k *pb.KnownDirectory) bool { return proto.Equal(k, seen) })
	})
	if isNew {
		ctx, cancel := context.WithTimeout(m.Ctx, directoryRecordTimeout)
		defer cancel()
		if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_DirectorySeen{DirectorySeen: seen}}); err != nil {
			m.Log.Info("a directory is not yet recorded in the database", zap.String("directory", dir), zap.Error(err))
		}
	}
	return nil
}
