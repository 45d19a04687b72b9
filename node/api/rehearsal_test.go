package api

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/access"
	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/test/kit/wait"
)

// TestRehearsalOpensOnlyTheFilesOfItsCaller uses a request of the largest size, in which each VM fails by itself.
func TestRehearsalOpensOnlyTheFilesOfItsCaller(t *testing.T) {
	r := newSourceRig(t)
	start := func(role access.Role, count int) (*connect.Response[apipb.RehearsalStartResponse], error) {
		caller := func(*http.Request) (access.Caller, error) { return access.Caller{Role: role, User: "anna"}, nil }
		server := httptest.NewServer(access.Guard(r.h.Services(), caller))
		defer server.Close()
		request := &apipb.RehearsalStartRequest{Vms: slices.Repeat([]*apipb.VmImportRequest{{Files: []string{r.secret}}}, count)}
		return apipbconnect.NewRehearsalServiceClient(server.Client(), server.URL).RehearsalStart(t.Context(), connect.NewRequest(request))
	}
	if _, err := start(access.Operator, 1); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("an operator got %v, want a refusal", err)
	}
	if _, err := start(access.Administrator, 1001); connect.CodeOf(err) != connect.CodeInvalidArgument {
		t.Errorf("1001 VMs got %v, want a refusal", err)
	}
	res, err := start(access.Administrator, 1000)
	r.must(res, err)
	wait.For(t, "the task has ended", func() bool { return len(r.m.DB.Clone().Claims) == 0 })
	report, err := r.h.Rehearsals.Show(r.m, res.Msg.Id)
	r.must(report, err)
	if last := report.Vms[999]; report.Failed != 1000 || !strings.Contains(last.Reason, "is not below") {
		t.Errorf("%d VMs failed, the last one with %q; want all to be refused the file", report.Failed, last.Reason)
	}
}
