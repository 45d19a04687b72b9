package agent

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/node/noded/keeperpb"
	"quorate/resources/filesystem"
)

// OwnLUN is a group's disk resource that is a whole LUN. noded reserves the LUN for this node and exposes it
// as a file, which is mounted like an image on a volume.
type OwnLUN struct {
	A         *Agent
	Group     string
	Res       *pb.Resource
	NodeEpoch uint64
}

func (o OwnLUN) name() string { return o.Group + ":" + o.Res.Name }

// Request returns the request with which noded attaches the LUN.
func (o OwnLUN) Request() (*keeperpb.AttachDiskRequest, error) {
	m := &keeperpb.AttachDiskRequest{Name: o.name(), NodeEpoch: o.NodeEpoch}
	id := o.A.ID.NodeID
	url := ""
	o.A.DB.View(func(s *pb.State) {
		if d := cluster.LUNOf(s, o.Res); d != nil {
			m.Id, url = d.Id, cluster.DiskURL(d, id)
		}
		m.Key = cluster.Key(cluster.KeyTag(s.Cluster.Id), id, o.NodeEpoch)
		m.PatienceMs = cluster.TimingsOf(s, o.A.Profile).Long.PathLost.Milliseconds()
	})
	if m.Id == "" {
		return nil, catalog.DiskNotInCluster.Err(o.Res.Settings["lun"])
	}
	m.Lun = o.A.Lun(url)
	return m, nil
}

// Start attaches the LUN, checks its file system, and mounts it.
func (o OwnLUN) Start(ctx context.Context) error {
	m, err := o.Request()
	if err != nil {
		return err
	}
	res, err := o.A.Keeper.AttachDisk(ctx, connect.NewRequest(m))
	if err != nil {
		return Plain(err)
	}
	if err := o.mounted(res.Msg.Path).Start(ctx); err != nil {
		return errors.Join(err, o.LetGo(ctx, true))
	}
	return nil
}

func (o OwnLUN) mounted(path string) filesystem.Filesystem {
	return filesystem.Filesystem{Image: path, Mount: o.Res.Settings["mount"]}
}

// attached returns noded's status of the LUN, or nil if the LUN is not attached.
func (o OwnLUN) attached(ctx context.Context) (*keeperpb.DiskStatus, error) {
	st, err := o.A.Keeper.Status(ctx, connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		return nil, Plain(err)
	}
	for _, d := range st.Msg.Disks {
		if d.Name == o.name() {
			return d, nil
		}
	}
	return nil, nil
}

// Check implements Runner. A LUN that has lost its path is reported as failed.
func (o OwnLUN) Check(ctx context.Context, quick bool) (bool, error) {
	d, err := o.attached(ctx)
	switch {
	case err != nil:
		return true, err
	case d == nil:
		return false, nil
	case d.Fault != "":
		return true, errors.New(d.Fault)
	}
	return o.mounted(d.Path).Check(ctx, quick)
}

// Stop unmounts and detaches the LUN. A failed LUN is detached even if files are open.
func (o OwnLUN) Stop(ctx context.Context) error {
	d, err := o.attached(ctx)
	if err == nil && d != nil && d.Fault == "" {
		err = o.mounted(d.Path).Stop(ctx)
	}
	if err != nil {
		return err
	}
	return o.detach(ctx, false)
}

// Force detaches the LUN even if files are open.
func (o OwnLUN) Force(ctx context.Context) error { return o.detach(ctx, true) }

func (o OwnLUN) detach(ctx context.Context, force bool) error {
	_, err := o.A.Keeper.DetachDisk(ctx, connect.NewRequest(&keeperpb.DetachDiskRequest{Name: o.name(), Force: force}))
	return Plain(err)
}

// LetGoTime is the timeout for detaching a LUN after it was prepared or turned out to be unusable.
const LetGoTime = 30 * time.Second

// LetGo detaches the LUN, even if ctx has already expired.
func (o OwnLUN) LetGo(ctx context.Context, force bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), LetGoTime)
	defer cancel()
	return o.detach(ctx, force)
}

// FormatTime is the timeout for creating a file system. On a large disk most of the time goes into the
// journal.
const FormatTime = 3 * time.Minute
