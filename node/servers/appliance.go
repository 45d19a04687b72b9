package servers

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/node/member/handler"
	"quorate/node/servers/images"
)

// ApplianceService implements apipb's ApplianceService.
type ApplianceService struct{ *images.Server }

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
func (s ApplianceService) ImageUploadBegin(
	ctx context.Context, r *connect.Request[apipb.ImageUploadBeginRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	if !handler.AskedByNode(ctx) {
		r.Msg.Id = ""
	}
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.BeginUpload(ctx, r.Msg.Id, r.Msg.Size) })
}

// ImageUploadWrite implements the service.
func (s ApplianceService) ImageUploadWrite(
	ctx context.Context, r *connect.Request[apipb.ImageUploadWriteRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.WriteUpload(r.Msg.Id, r.Msg.Offset, r.Msg.Data) })
}

// ImageUploadFinish implements the service.
func (s ApplianceService) ImageUploadFinish(
	ctx context.Context, r *connect.Request[apipb.ImageUploadFinishRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return asUploader(ctx, func() (*apipb.ImageUpload, error) { return s.FinishUpload(ctx, r.Msg.Id) })
}

// ImageUploadShow implements the service.
func (s ApplianceService) ImageUploadShow(
	context.Context, *connect.Request[apipb.ImageUploadShowRequest],
) (*connect.Response[apipb.ImageUpload], error) {
	return connect.NewResponse(s.LatestUpload()), nil
}

// BootDiskList implements the service.
func (h *Handlers) BootDiskList(
	ctx context.Context, r *connect.Request[apipb.BootDiskListRequest],
) (*connect.Response[apipb.BootDisks], error) {
	here := func() (*apipb.BootDisks, error) { return h.Appliance.AllDisks(ctx) }
	return onNamedNode(ctx, h, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskList, here)
}

// BootDiskAdd implements the service.
func (h *Handlers) BootDiskAdd(
	ctx context.Context, r *connect.Request[apipb.BootDiskAddRequest],
) (*connect.Response[apipb.BootDisks], error) {
	return onNamedNode(ctx, h, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskAdd, func() (*apipb.BootDisks, error) {
		add := func() error { return h.Appliance.AddBootDisk(ctx, r.Msg) }
		return h.changeBootDisks(ctx, "BootDiskAdd", add, catalog.BootDiskAdded.With(h.server.Opt.Name, r.Msg.Path))
	})
}

// BootDiskDrop implements the service.
func (h *Handlers) BootDiskDrop(
	ctx context.Context, r *connect.Request[apipb.BootDiskDropRequest],
) (*connect.Response[apipb.BootDisks], error) {
	return onNamedNode(ctx, h, r.Msg.Node, r.Msg, apipbconnect.ServerServiceClient.BootDiskDrop, func() (*apipb.BootDisks, error) {
		drop := func() error { return h.Appliance.DropBootDisk(ctx, r.Msg.Path) }
		return h.changeBootDisks(ctx, "BootDiskDrop", drop, catalog.BootDiskDropped.With(h.server.Opt.Name))
	})
}

func (h *Handlers) changeBootDisks(ctx context.Context, call string, change func() error, done message.Text) (*apipb.BootDisks, error) {
	if !h.member.AskedByRoot(ctx) {
		return nil, connect.NewError(connect.CodePermissionDenied, catalog.OwnerMustConfirm.Err(call))
	}
	if err := change(); err != nil {
		return nil, err
	}
	if m := h.member.Current(); m != nil {
		m.NoteAs(ctx, h.server.Opt.Name, done)
	}
	return h.Appliance.BootDisks()
}
