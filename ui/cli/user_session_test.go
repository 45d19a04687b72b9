package cli

import (
	"cmp"
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
)

var fakeSessions = &apipb.SessionListResponse{User: "anna", Sessions: []*apipb.SessionInfo{
	{Id: "5b1c0e9f7a3d42c8", Kind: "session", SinceMs: 1000, UntilMs: 43_201_000, ActiveMs: 61_000, Address: "192.0.2.7", Browser: "Edge"},
	{Id: "8e6f01b7d9a4c35e", Kind: "login", SinceMs: 1000, UntilMs: 31_536_001_000, Current: true},
}}

func (fakeAccounts) SessionList(
	context.Context, *connect.Request[apipb.SessionListRequest],
) (*connect.Response[apipb.SessionListResponse], error) {
	return connect.NewResponse(fakeSessions), nil
}

func (fakeAccounts) SessionEnd(
	context.Context, *connect.Request[apipb.SessionEndRequest],
) (*connect.Response[apipb.SessionListResponse], error) {
	return connect.NewResponse(fakeSessions), nil
}

func (fakeAccounts) SignInPolicySet(
	_ context.Context, r *connect.Request[apipb.SignInPolicySetRequest],
) (*connect.Response[apipb.SignInPolicyInfo], error) {
	return connect.NewResponse(&apipb.SignInPolicyInfo{
		SecondFactor: cmp.Or(r.Msg.SecondFactor, "none"), IdleMs: r.Msg.GetIdleMs(), NotEnrolled: []string{"anna"},
	}), nil
}

func (fakeAccounts) DirectoryCheck(
	context.Context, *connect.Request[apipb.DirectoryCheckRequest],
) (*connect.Response[apipb.DirectoryCheckResponse], error) {
	return connect.NewResponse(&apipb.DirectoryCheckResponse{Results: []*apipb.DirectoryCheckResult{
		{Node: "s1", Server: "ldaps://dc1"}, {Node: "s2", Server: "ldaps://dc1", Problem: "no such host"},
	}}), nil
}

func (fakeAccounts) OwnAccount(
	context.Context, *connect.Request[apipb.OwnAccountRequest],
) (*connect.Response[apipb.OwnAccountResponse], error) {
	return connect.NewResponse(&apipb.OwnAccountResponse{Account: &apipb.AccountInfo{Name: "anna", SecondFactor: true}}), nil
}

// OwnSecondFactorSet returns what was typed as the only recovery code.
func (fakeAccounts) OwnSecondFactorSet(
	_ context.Context, r *connect.Request[apipb.OwnSecondFactorSetRequest],
) (*connect.Response[apipb.OwnSecondFactorSetResponse], error) {
	typed := strings.Join([]string{r.Msg.Password, r.Msg.Code, r.Msg.CurrentCode}, "/")
	return connect.NewResponse(&apipb.OwnSecondFactorSetResponse{RecoveryCodes: []string{typed}}), nil
}

func TestDirectoryCheckFailsIfANodeDoes(t *testing.T) {
	res := newFake(t).runWith(t.Context(), strings.NewReader(""), "directory", "check", "corp")
	if res.status != client.ExitFailed || !strings.Contains(res.out, "no such host") || !strings.Contains(res.err, "1 of 2") {
		t.Errorf("directory check = %+v, want the status 1 and the problem of s2", res)
	}
}

func TestOwnSecondFactorAsksForTheCurrentCredentials(t *testing.T) {
	_, handler := apipbconnect.NewAccountServiceHandler(fakeAccounts{})
	serveRemotely(t, handler)
	res := newFake(t).runWith(t.Context(), strings.NewReader("a secret\n111111\n222222\n"), "--cluster", "cl01", "user", "second-factor")
	if res.status != 0 || !strings.Contains(res.out, "a secret/111111/222222") || !strings.Contains(res.err, "Type this key") {
		t.Errorf("user second-factor = %+v, want a key, and a request with the password and both codes", res)
	}
}
