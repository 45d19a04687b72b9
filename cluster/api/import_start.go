package api

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"connectrpc.com/connect"

	"quorate/cluster/agent"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/internal/fill"
	"quorate/cluster/member"
	"quorate/internal/beneath"
	"quorate/internal/rpcerr"
	"quorate/internal/shell"
	"quorate/internal/sshdir"
	"quorate/resources/vm"
	"quorate/resources/vm/qemuimg"
)

// checkEarlyImport returns an error if an imported VM cannot run before its disks are copied.
func checkEarlyImport(ctx context.Context, m *member.Member, r *apipb.VmImportRequest, images []vm.Image) error {
	if at := slices.IndexFunc(images, func(i vm.Image) bool { return i.Packed != nil }); at >= 0 {
		return rpcerr.Refusedf("%s is compressed or in chunks, and must be unpacked before a VM can run from it: leave --start out",
			images[at].Name)
	}
	if r.Remote != "" && !agent.ByRoot(ctx, false) {
		return connect.NewError(connect.CodePermissionDenied, errors.New("only root on a node can import over ssh"))
	} else if r.Remote != "" {
		if err := sshdir.CheckURL(r.Remote); err != nil {
			return rpcerr.Invalidf("%w", err)
		}
	}
	return fill.Check(m.DB, r.Start.Bandwidth)
}

// stageImport creates a highly available VM whose disks its owner copies.
func (h *API) stageImport(ctx context.Context, m *member.Member, r *apipb.VmImportRequest, s vm.Settings, images []vm.Image, volume string,
) error {
	from, names, need := &pb.ImportSource{Images: map[string]*pb.ImportImage{}}, map[string]string{}, int64(0)
	for i, image := range images {
		if image.File == nil {
			continue
		}
		described, stored, err := describeImage(ctx, image)
		if err != nil {
			return agent.Unfit(err)
		}
		if !agent.IsBelow(h.Opt.StorageDir, described.Path) {
			from.Node = m.ID.NodeID
		}
		if relative, err := filepath.Rel(r.RemoteMount, described.Path); r.Remote != "" && err == nil && filepath.IsLocal(relative) {
			from.Remote, described.Path = r.Remote, relative
		}
		from.Images[s.Disks[i].Path], names[s.Disks[i].Path], need = described, s.Disks[i].Path, need+stored
	}
	if free, err := m.Bin(volume).AvailableFor(need); err != nil {
		return err
	} else if free < need {
		return rpcerr.Refusedf("the images take %d MiB, and %s has %d MiB free, so nothing was changed: free some space, choose another "+
			"volume with --volume, or leave --start out if they have much less data", (need+1<<20-1)>>20, volume, free>>20)
	}
	if err := fill.CheckImport(ctx, from); err != nil && from.Remote != "" {
		return rpcerr.Refusedf("clusterd on %s must be able to reconnect by itself, so root there needs a key without a passphrase for that "+
			"computer (see ssh-copy-id(1)): %w", m.ID.NodeName, err)
	} else if err != nil {
		return rpcerr.Refusedf("the VM cannot run from its files, so leave --start out: %w", err)
	}
	_, err := vm.ImportEmpty(ctx, filepath.Join(h.Opt.StorageDir, volume), s, func(folder string, s vm.Settings) error {
		err := fill.Begin(ctx, m.DB, folder, s, &pb.Fill{Source: &pb.FillSource{Import: from}, Names: names, Bandwidth: r.Start.Bandwidth})
		if err == nil {
			_, err = m.Claims.Commit(ctx)
		}
		return err
	})
	if err != nil {
		return creationFailed(m, s.Name, volume, err)
	}
	ctx = context.WithoutCancel(ctx)
	if _, err := h.VmAdd(ctx, connect.NewRequest(&apipb.VmAddRequest{Name: s.Name, Volume: volume, Place: r.Place})); err != nil {
		return fmt.Errorf("%s was created, but its disks are not copied until `clusterctl vm add %s` succeeds: %s",
			s.Name, shell.Quote(s.Name), messageOf(err))
	}
	_, err = m.Checkpoints.Adopt(ctx, s.Name, m.Folder(volume, s.Name)) // under the claim, so that nothing takes the disks for complete
	return err
}

// describeImage checks an image, and returns how to open it again, and how many bytes it takes.
func describeImage(ctx context.Context, image vm.Image) (d *pb.ImportImage, stored int64, err error) {
	d = &pb.ImportImage{Offset: image.Offset, Length: image.Size, Raw: image.Raw, Device: qemuimg.IsDevice(image.File)}
	if d.Path, err = beneath.RealPath(image.File); err != nil {
		return nil, 0, err
	}
	opened, err := image.Open(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer opened.Close()
	if d.Stamp, err = opened.Stamp(); err != nil {
		return nil, 0, err
	}
	if err := opened.Check(ctx); err != nil {
		return nil, 0, fmt.Errorf("image %s: %w", image.Name, err)
	}
	d.Thin = opened.Stored() < opened.Size()
	return d, opened.Stored(), nil
}

// messageOf returns the text of an error without its code, which would say that nothing has changed.
func messageOf(err error) string {
	if coded, is := errors.AsType[*connect.Error](err); is {
		return coded.Message()
	}
	return err.Error()
}

func (h *API) startImported(
	ctx context.Context, m *member.Member, name string, r *apipb.VmImportRequest, res *apipb.VmImportResponse,
) error {
	started, err := h.VmStart(ctx, connect.NewRequest(&apipb.VmStartRequest{Name: name, Wait: true, Place: r.Place}))
	if err != nil {
		return fmt.Errorf("%s was imported, and its disks are being copied, but it has not started: %s", name, messageOf(err))
	}
	res.Warning = started.Msg.Warning
	res.Started = res.Warning == "" || !r.Place.GetIfFits()
	if r.Start.NoWait {
		return nil
	}
	return fill.Await(ctx, m.DB, name, func(*pb.FillProgress) {})
}

// ImportRead implements the service.
func (h *API) ImportRead(
	ctx context.Context, r *connect.Request[apipb.ImportReadRequest],
) (*connect.Response[apipb.ImportReadResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res, err := h.imports.Read(ctx, m.DB, m.ID.NodeID, r.Msg)
	return connect.NewResponse(res), err
}
