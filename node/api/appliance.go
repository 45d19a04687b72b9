package api

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/servers/images"
)

// applianceService implements ApplianceService.
type applianceService struct{ *images.Server }

// asUploader runs a step of an upload. An owner needs no confirmation for that, because only UpdateRun installs the file.
func asUploader(ctx context.Context, step func() (*apipb.ImageUpload, error)) (*connect.Response[apipb.ImageUpload], error) {
	if caller := access.CallerOf(ctx); caller.Role != access.Root && caller.Role != access.Node && !caller.Owner {
		return nil, connect.NewError(connect.CodePermissionDenied, catalog.NotAnOwner.Err(caller.User))
	}
	upload, err := step()
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(upload), nil
}

// ImageUploadBegin implements the service.
func (s applianceService) ImageUploadBegin(
	ctx context.Context, r *connect.Request[apipb.ImageUploadBeginRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	if !askedByNode(ctx) {
		r.Msg.Id = ""
	}
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.BeginUpload(ctx, r.Msg.Id, r.Msg.Size) })
}

// ImageUploadWrite implements the service.
func (s applianceService) ImageUploadWrite(
	ctx context.Context, r *connect.Request[apipb.ImageUploadWriteRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.WriteUpload(r.Msg.Id, r.Msg.Offset, r.Msg.Data) })
}

// ImageUploadFinish implements the service.
func (s applianceService) ImageUploadFinish(
	ctx context.Context, r *connect.Request[apipb.ImageUploadFinishRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.FinishUpload(ctx, r.Msg.Id) })
}

// ImageUploadShow implements the service.
func (s applianceService) ImageUploadShow(
	context.Context, *connect.Request[apipb.ImageUploadShowRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return connect.NewResponse(s.LatestUpload()), nil
}

// BootDiskList implements the service.
func (s serverService) BootDiskList(
	ctx context.Context, r *connect.Request[apipb.BootDiskListRequest],
) (*connect.Response[apipb.BootDisks], error) {
	here := func() (*apipb.BootDisks, error) { return s.h.Appliance.AllDisks(ctx) }
	return onNamedNode(ctx, s, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskList, here)
}

// BootDiskAdd implements the service.
func (s serverService) BootDiskAdd(
	ctx context.Context, r *connect.Request[apipb.BootDiskAddRequest],
) (*connect.Response[apipb.BootDisks], error) {
	return onNamedNode(ctx, s, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskAdd, func() (*apipb.BootDisks, error) {
		add := func() error { return s.h.Appliance.AddBootDisk(ctx, r.Msg) }
		return s.changeBootDisks(ctx, "BootDiskAdd", add, catalog.BootDiskAdded.With(s.h.Opt.Name, r.Msg.Path))
	})
}

// BootDiskDrop implements the service.
func (s serverService) BootDiskDrop(
	ctx context.Context, r *connect.Request[apipb.BootDiskDropRequest],
) (*connect.Response[apipb.BootDisks], error) {
	return onNamedNode(ctx, s, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskDrop, func() (*apipb.BootDisks, error) {
		drop := func() error { return s.h.Appliance.DropBootDisk(ctx, r.Msg.Path) }
		return s.changeBootDisks(ctx, "BootDiskDrop", drop, catalog.BootDiskDropped.With(s.h.Opt.Name))
	})
}

func (s serverService) changeBootDisks(ctx context.Context, call string, change func() error, done message.Text) (*apipb.BootDisks, error) {
	if !s.h.askedByRoot(ctx) {
		return nil, connect.NewError(connect.CodePermissionDenied, catalog.OwnerMustConfirm.Err(call))
	}
	if err := change(); err != nil {
		return nil, err
	}
	if m := s.h.current(); m != nil {
		m.NoteAs(ctx, s.h.Opt.Name, done)
	}
	return s.h.Appliance.BootDisks()
}
