package imports

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/node/imports/vmimport"
	"quorate/node/member"
)

// VmImport implements the service.
func (h *Handlers) VmImport(
	ctx context.Context, r *connect.Request[apipb.VmImportRequest],
) (*connect.Response[apipb.VmImportResponse], error) {
	return h.member.Respond(func(m *member.Member) (*apipb.VmImportResponse, error) {
		return vmimport.Run(ctx, m, r.Msg, h.beginCopy)
	})
}

// ImportRead implements the service.
func (h *Handlers) ImportRead(
	ctx context.Context, r *connect.Request[apipb.ImportReadRequest],
) (*connect.Response[apipb.ImportReadResponse], error) {
	m, err := h.member()
	if err != nil {
		return nil, err
	}
	res, err := h.sources.Read(ctx, m.DB, m.ID.NodeID, r.Msg)
	return connect.NewResponse(res), err
}
