package member

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
	"quorate/node/noded/keeperpb"
)

// closeMargin is the extra time that closing a volume may take after its VMs' shutdown timeout.
const closeMargin = time.Minute

// UntilClosed waits until a volume is closed on every node, or until it is removed if the callback still
// accepts that. On a timeout the error lists what is still pending. saves means that VMs are saved first.
func (m *Member) UntilClosed(ctx context.Context, name string, still func(*pb.Volume) error, saves bool) error {
	limit := m.Agent.LongestStop(ctx, name) + closeMargin
	if saves {
		limit += m.Agent.VolumeStateTime(name)
	}
	err := m.Until(ctx, limit, name+" is closed on every node", func(s *pb.State) (bool, error) {
		v := s.Volumes[name]
		if err := still(v); v == nil || err != nil {
			return err == nil, err
		}
		if why := cluster.NotSavedFor(s, v); !why.IsZero() {
			return false, why.Err()
		}
		return cluster.IsClosed(s, v) && !v.Removing, nil
	})
	if err == nil {
		return nil
	}
	waits := message.Text{}
	m.DB.View(func(s *pb.State) {
		if v := s.Volumes[name]; v != nil {
			waits = cluster.ClosingWaits(s, v)
		}
	})
	if !waits.IsZero() {
		err = catalog.TwoClauses.Err(err, waits)
	}
	return err
}

// NotSavedFor returns why a VM on a volume that is being closed was not saved.
func (m *Member) NotSavedFor(volume string) (why message.Text) {
	m.DB.View(func(s *pb.State) {
		if v := s.Volumes[volume]; v != nil {
			why = cluster.NotSavedFor(s, v)
		}
	})
	return why
}

// UntilMounted waits until a volume is ready and mounted on every node that is up.
func (m *Member) UntilMounted(ctx context.Context, name string) error {
	return m.Until(ctx, volumeTimeout, name+" is mounted on every node", func(s *pb.State) (bool, error) {
		v := s.Volumes[name]
		if v == nil {
			return false, connect.NewError(connect.CodeAborted, catalog.VolumeRemovedMeanwhile.Err(name))
		}
		for id, n := range s.Nodes {
			if st := v.Status[id]; cluster.Responds(n) && (st.GetState() != "direct" || st.NodeEpoch != n.Epoch) {
				return false, nil
			}
		}
		return v.ReadyEpoch == v.Epoch, nil
	})
}

// CheckClosed makes this node's noded check an offline volume. A repair is reported to the database, because
// a node that is lost during a repair must be fenced on that LUN.
func (m *Member) CheckClosed(ctx context.Context, v *pb.Volume, repair bool) (*keeperpb.CheckResponse, error) {
	var d *pb.Disk
	var epoch uint64
	var key uint64
	m.DB.View(func(s *pb.State) {
		d = s.Disks[v.Disk]
		epoch = s.Nodes[m.ID.NodeID].GetEpoch()
		key = cluster.Key(cluster.KeyTag(s.Cluster.Id), m.ID.NodeID, epoch)
	})
	q := &keeperpb.CheckRequest{
		Volume: v.Name, Repair: repair, Lun: m.Agent.Lun(cluster.DiskURL(d, m.ID.NodeID)), Id: v.Disk, Key: key, Epoch: v.Epoch,
	}
	if !repair {
		res, err := m.Agent.Keeper.Check(ctx, connect.NewRequest(q))
		if err != nil {
			return nil, err
		}
		return res.Msg, nil
	}
	lane := cluster.CloseVolume{Volume: v.Name}.Lane()
	if !m.Agent.Busy.Begin(lane) {
		return nil, rpcerr.Refused(catalog.VolumeOpeningOrClosing.Err(v.Name))
	}
	defer func() { m.Agent.Busy.End(lane); m.Agent.Poke() }() // the agent then reports the volume as closed again
	if _, err := m.Propose(ctx, &pb.Command{Kind: &pb.Command_VolumeReport{VolumeReport: &pb.VolumeReport{
		Name: v.Name, Node: m.ID.NodeID, NodeEpoch: epoch, CloseEpoch: v.CloseEpoch, Status: &pb.VolumeStatus{State: cluster.Repairing},
	}}}); err != nil {
		return nil, err
	}
	res, err := m.Agent.Keeper.Check(ctx, connect.NewRequest(q))
	if err != nil {
		return nil, err
	}
	return res.Msg, nil
}
