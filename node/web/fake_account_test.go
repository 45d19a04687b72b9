package web

import (
	"context"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeAccounts lists users and directories. The tests of node/clusterd change them, on a real node.
type fakeAccounts struct {
	apipbconnect.UnimplementedAccountServiceHandler
	f *fake
}

func (a fakeAccounts) all() []*apipb.AccountInfo {
	accounts := []*apipb.AccountInfo{
		{Name: "anna", Grants: []*apipb.GrantInfo{{Role: "admin"}}, SecondFactor: true, RecoveryCodes: 9, SignedInMs: 1_790_000_000_000},
		{Name: `corp\oleg`, Directory: "corp", Grants: []*apipb.GrantInfo{{Role: "operator"}}, SignedInMs: 1_790_000_000_000},
		{Name: "rita", Grants: []*apipb.GrantInfo{{Role: "reader"}}, Disabled: true},
		{Name: "web-team", Grants: []*apipb.GrantInfo{{Role: "operator", Tag: "shop"}, {Role: "admin", Tag: "web"}}},
	}
	if !a.f.plain {
		accounts = append(accounts,
			&apipb.AccountInfo{Name: harmful, Directory: harmful, Grants: []*apipb.GrantInfo{{Role: "reader", Tag: harmful}}})
	}
	return accounts
}

func (a fakeAccounts) AccountList(
	context.Context, *connect.Request[apipb.AccountListRequest],
) (*connect.Response[apipb.AccountListResponse], error) {
	return connect.NewResponse(&apipb.AccountListResponse{Accounts: a.all()}), nil
}

func (a fakeAccounts) OwnAccount(
	ctx context.Context, _ *connect.Request[apipb.OwnAccountRequest],
) (*connect.Response[apipb.OwnAccountResponse], error) {
	res := &apipb.OwnAccountResponse{Fingerprint: "5b1c0e9f7a3d42c88e6f01b7d9a4c35e2f8071aa64d3b9c0e17f5a28c6d4903b"}
	for _, account := range a.all() {
		if account.Name == access.CallerOf(ctx).User {
			res.Account = account
		}
	}
	return connect.NewResponse(res), nil
}

func (fakeAccounts) DirectoryList(
	context.Context, *connect.Request[apipb.DirectoryListRequest],
) (*connect.Response[apipb.DirectoryListResponse], error) {
	return connect.NewResponse(&apipb.DirectoryListResponse{Directories: []*apipb.DirectoryInfo{
		{
			Name: "corp", Kind: "active-directory", Servers: []string{"ldaps://dc1.corp.example", "ldaps://dc2.corp.example"},
			Groups: []*apipb.DirectoryGroupInfo{
				{Id: "S-1-5-21-1-2-3-1104", Name: "VM Operators", Grants: []*apipb.GrantInfo{{Role: "operator"}}},
				{Id: "S-1-5-21-1-2-3-1105", Name: "Web Team", Grants: []*apipb.GrantInfo{{Role: "admin", Tag: "web"}}},
			},
		},
		{Name: "entra", Kind: "oidc", Issuer: "https://login.example/6f1d1c52-0000-4000-8000-3a5c9e7b2d10/v2.0"},
	}}), nil
}

func (fakeAccounts) SignInPolicyShow(
	context.Context, *connect.Request[apipb.SignInPolicyShowRequest],
) (*connect.Response[apipb.SignInPolicyInfo], error) {
	return connect.NewResponse(&apipb.SignInPolicyInfo{SecondFactor: "admin", IdleMs: 1_800_000, NotEnrolled: []string{"web-team"}}), nil
}

func (a fakeAccounts) SessionList(
	context.Context, *connect.Request[apipb.SessionListRequest],
) (*connect.Response[apipb.SessionListResponse], error) {
	const at = 1_790_000_000_000
	sessions := []*apipb.SessionInfo{
		{Id: "5b1c0e9f7a3d42c8", Kind: "session", SinceMs: at, ActiveMs: at, Address: "192.168.100.7", Browser: "Edge, Windows"},
		{Id: "8e6f01b7d9a4c35e", Kind: "login", SinceMs: at},
	}
	if !a.f.plain {
		sessions[0].Browser = harmful
	}
	return connect.NewResponse(&apipb.SessionListResponse{Sessions: sessions}), nil
}
