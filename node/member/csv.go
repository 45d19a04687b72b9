package member

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/csv/volume"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent"
	"quorate/node/member/vacate"
	"quorate/node/noded/keeperpb"
)

// volumeTimeout is the timeout for a new volume to be mounted on every node.
const volumeTimeout = 60 * time.Second

// Format creates an empty volume on a disk.
func (m *Member) Format(ctx context.Context, d *pb.Disk, name string, force bool) error {
	if err := volume.CheckSize(d.Size); err != nil {
		return catalog.DirectoryUnfitForVolume.Err(d.Name, err)
	}
	if err := m.vacate(ctx, d, force, vacate.LoseContent); connect.CodeOf(err) == connect.CodeFailedPrecondition {
		return rpcerr.Refused(catalog.KeepVolumeAdvice.Err(agent.Plain(err)))
	} else if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	_, err := m.Server.Keeper().Format(ctx, connect.NewRequest(&keeperpb.FormatRequest{
		Lun: m.Agent.Lun(cluster.DiskURL(d, m.ID.NodeID)), Volume: name, ClusterId: m.ID.ClusterID, Force: force,
	}))
	if connect.CodeOf(err) == connect.CodeAlreadyExists {
		return rpcerr.Refused(catalog.KeepVolumeAdvice.Err(agent.Plain(err)))
	}
	return err
}

// AdoptVolume imports the existing volume on a disk, and returns its name and its first coordination epoch.
func (m *Member) AdoptVolume(ctx context.Context, d *pb.Disk, q *apipb.CsvAddRequest) (string, uint64, error) {
	key := uint64(0)
	m.DB.View(func(s *pb.State) {
		key = cluster.Key(cluster.KeyTag(s.Cluster.Id), m.ID.NodeID, s.Nodes[m.ID.NodeID].GetEpoch())
	})
	ctx, cancel := context.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	res, err := m.Server.Keeper().Adopt(ctx, connect.NewRequest(&keeperpb.AdoptRequest{
		Lun: m.Agent.Lun(cluster.DiskURL(d, m.ID.NodeID)), Volume: q.Name, ClusterId: m.ID.ClusterID, Force: q.Force, Key: key,
	}))
	if err != nil {
		return "", 0, err
	}
	return res.Msg.Volume, res.Msg.Epoch + 1, nil
}
