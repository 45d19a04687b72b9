package cli

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func (f *fake) TrustShow(context.Context, *connect.Request[apipb.TrustShowRequest]) (*connect.Response[apipb.TrustInfo], error) {
	return connect.NewResponse(&apipb.TrustInfo{
		Authorities: []*apipb.AuthorityInfo{
			{Id: 1, Fingerprint: "aa11", SinceMs: 1000, Shown: true}, {Id: 2, Fingerprint: "bb22", SinceMs: 2000},
		},
		Nodes: []*apipb.TrustNode{{Name: "s1", Shows: 1, Signs: true}, {Name: "s2", Shows: 1, Fault: "its disk\nis full"}},
		Waits: []string{"node s2 has no certificate of the new authority yet: its disk is full"}, Everywhere: true,
	}), nil
}

func (f *fake) TrustRotate(
	_ context.Context, r *connect.Request[apipb.TrustRotateRequest], out *connect.ServerStream[apipb.Progress],
) error {
	return tell(out, &apipb.Progress{Step: "certificates", Detail: "every node gets one"}, &apipb.Progress{Step: "done", Done: true})
}

func (f *fake) ConfigList(
	_ context.Context, r *connect.Request[apipb.ConfigListRequest],
) (*connect.Response[apipb.ConfigListResponse], error) {
	res := &apipb.ConfigListResponse{
		Administrators: []*apipb.AdministratorInfo{{User: "anna", Certificate: "0123456789abcdef0123", SinceMs: 1000, UntilMs: 2000}},
		Unlisted:       true,
	}
	if r.Msg.Revoked {
		res.Administrators = append(res.Administrators,
			&apipb.AdministratorInfo{User: "ben", Role: "reader", Certificate: "ba5e", SinceMs: 1000, UntilMs: 2000, RevokedMs: 1500})
	}
	return connect.NewResponse(res), nil
}

func (f *fake) UserAdd(
	ctx context.Context, r *connect.Request[apipb.UserAddRequest],
) (*connect.Response[apipb.ConfigExportResponse], error) {
	if err := f.answer(ctx, r.Msg); err != nil {
		return nil, err
	}
	return connect.NewResponse(&apipb.ConfigExportResponse{
		Cluster: "ws08r2-cl01", Address: "192.168.100.200:7400", Ca: []byte("CA"), Certificate: []byte("C"), Key: []byte("K"),
	}), nil
}

func (f *fake) ConfigRevoke(
	context.Context, *connect.Request[apipb.ConfigRevokeRequest],
) (*connect.Response[apipb.ConfigRevokeResponse], error) {
	return connect.NewResponse(&apipb.ConfigRevokeResponse{Certificates: 2}), nil
}
