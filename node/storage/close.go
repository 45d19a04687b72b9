package storage

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"quorate/cluster"
	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/csv/directory"
	"quorate/internal/catalog"
	"quorate/node/member"
)

// CsvMaintenance implements the service.
func (h *Handlers) CsvMaintenance(
	ctx context.Context, r *connect.Request[apipb.CsvMaintenanceRequest],
) (*connect.Response[apipb.CsvMaintenanceResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	name := r.Msg.Volume
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_VolumeMaintenance{
			VolumeMaintenance: &pb.VolumeMaintenance{Name: name, On: r.Msg.On, Stop: r.Msg.Stop, Save: r.Msg.Save},
		},
	}); err != nil {
		return nil, err
	}
	if r.Msg.On {
		err = m.UntilClosed(ctx, name, func(v *pb.Volume) error {
			if v == nil || !v.Maintenance {
				return connect.NewError(connect.CodeAborted, catalog.MaintenanceEndedMeanwhile.Err(name))
			}
			return nil
		}, r.Msg.Save)
		if why := m.NotSavedFor(name); err != nil && !why.IsZero() {
			_, off := m.Propose(ctx, &pb.Command{Kind: &pb.Command_VolumeMaintenance{VolumeMaintenance: &pb.VolumeMaintenance{Name: name}}})
			return nil, connect.NewError(connect.CodeFailedPrecondition,
				errors.Join(catalog.MaintenanceCancelled.Err(why, name), off))
		}
	} else {
		err = m.UntilMounted(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	v := s.Volumes[name]
	if v == nil {
		return nil, noVolume(name)
	}
	return connect.NewResponse(&apipb.CsvMaintenanceResponse{Volume: answer.Volume(s, v)}), nil
}

// CsvSet implements the service.
func (h *Handlers) CsvSet(ctx context.Context, r *connect.Request[apipb.CsvSetRequest]) (*connect.Response[apipb.CsvSetResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	if _, err := m.Propose(ctx, &pb.Command{
		Kind: &pb.Command_VolumeSet{VolumeSet: &pb.VolumeSet{Name: r.Msg.Volume, WarnAt: r.Msg.WarnAt}},
	}); err != nil {
		return nil, err
	}
	s := m.DB.Clone()
	v := s.Volumes[r.Msg.Volume]
	if v == nil {
		return nil, noVolume(r.Msg.Volume)
	}
	return connect.NewResponse(&apipb.CsvSetResponse{Volume: answer.Volume(s, v)}), nil
}

// CsvRemove implements the service.
func (h *Handlers) CsvRemove(
	ctx context.Context, r *connect.Request[apipb.CsvRemoveRequest],
) (*connect.Response[apipb.CsvRemoveResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.CsvRemoveResponse, error) { return removeVolume(ctx, m, r.Msg) })
}

func removeVolume(ctx context.Context, m *member.Member, r *apipb.CsvRemoveRequest) (*apipb.CsvRemoveResponse, error) {
	remove := volumeRemoval(r.Volume)
	m.DB.View(func(s *pb.State) {
		remove.GetVolumeRemove().UnlessNeeded = cluster.FormatOf(s) >= cluster.RemovalFormat
	})
	contents, err := checkVolumeRemoval(ctx, m, remove)
	if err != nil {
		return nil, err
	}
	res, err := proposeRemoval(ctx, m, remove)
	if err != nil {
		return nil, err
	}
	noteContentsGone(ctx, m, r.Volume, contents)
	res.Contents = objectInfos(contents)
	return res, nil
}

func volumeRemoval(name string) *pb.Command {
	return &pb.Command{Kind: &pb.Command_VolumeRemove{VolumeRemove: &pb.VolumeRemove{Name: name}}}
}

// ReleaseVolume removes a volume even if a peer or a VM elsewhere needs it, as the end of the whole cluster does.
func ReleaseVolume(ctx context.Context, m *member.Member, name string) (*apipb.CsvRemoveResponse, error) {
	return proposeRemoval(ctx, m, volumeRemoval(name))
}

func proposeRemoval(ctx context.Context, m *member.Member, remove *pb.Command) (_ *apipb.CsvRemoveResponse, err error) {
	name := remove.GetVolumeRemove().Name
	disk := ""
	dir := ""
	m.DB.View(func(s *pb.State) {
		disk, dir = s.Disks[s.Volumes[name].GetDisk()].GetName(), s.Volumes[name].GetDirectory()
	})
	if _, err := m.Propose(ctx, remove); err != nil {
		return nil, err
	}
	err = m.UntilClosed(ctx, name, func(v *pb.Volume) error {
		if v != nil && !v.Removing {
			return connect.NewError(connect.CodeAborted, catalog.VolumeRemovalCancelled.Err(name))
		}
		return nil
	}, false)
	if err != nil {
		return nil, err
	}
	if dir != "" {
		if err := directory.New(dir).Unmark(ctx); err != nil {
			return nil, catalog.VolumeMarkRemains.Err(name, err)
		}
	}
	return &apipb.CsvRemoveResponse{Disk: disk + dir}, nil
}
