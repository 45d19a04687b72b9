package cli

import (
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/internal/rpcerr"
	"quorate/ui/cli/kit"
)

var taggedVMs = []*apipb.GroupInfo{
	{
		Name: "app", Type: kit.TypeVM, State: "online", Owner: "s1", Tags: []string{"Shop"}, Policy: &apipb.PolicyInfo{After: []string{"db"}},
		Guest: &apipb.GuestDetails{HostName: "app\x1b[2J", System: "Debian 12", Addresses: []string{"192.0.2.7", "2001:db8::7"}},
	},
	{Name: "broken", Type: kit.TypeVM, State: "online", Owner: "s1", Tags: []string{"shop"}},
	{Name: "db", Type: kit.TypeVM, State: "offline", Owner: "s2", Tags: []string{"shop", "sql"}, Policy: &apipb.PolicyInfo{Priority: "low"}},
	{Name: "Сервер 1С", Type: kit.TypeVM, State: "offline", Owner: "s1"},
	{Name: "dc", Type: kit.TypeVM, State: "online", Owner: "s2", Tags: []string{"ad"}, Policy: &apipb.PolicyInfo{Priority: "high"}},
}

func (f *fake) VmControl(
	_ context.Context, r *connect.Request[apipb.VmControlRequest],
) (*connect.Response[apipb.VmControlResponse], error) {
	if r.Msg.Name == "broken" || r.Msg.Name == "db" {
		return nil, rpcerr.Refusedf("it is busy")
	}
	return connect.NewResponse(&apipb.VmControlResponse{Group: &apipb.GroupInfo{Name: r.Msg.Name, Owner: "s1"}}), nil
}

func (f *fake) Shutdown(_ context.Context, r *connect.Request[apipb.ShutdownRequest]) (*connect.Response[apipb.ShutdownResponse], error) {
	return connect.NewResponse(&apipb.ShutdownResponse{Shutdown: &apipb.ShutdownInfo{
		State: "down", Why: r.Msg.Why, TookMs: 41_300, Saved: []string{"db", "dc"}, Stopped: []string{"files"}, Awaited: []string{"s1", "s2"},
	}}), nil
}

func (f *fake) ShutdownCancel(
	context.Context, *connect.Request[apipb.ShutdownCancelRequest],
) (*connect.Response[apipb.ShutdownCancelResponse], error) {
	return connect.NewResponse(&apipb.ShutdownCancelResponse{}), nil
}

func (f *fake) ShutdownPlan(
	context.Context, *connect.Request[apipb.ShutdownPlanRequest],
) (*connect.Response[apipb.ShutdownPlanResponse], error) {
	return connect.NewResponse(&apipb.ShutdownPlanResponse{EstimateMs: 52_000, LongestMs: 160_000, SaveRate: 100, Waves: []*apipb.ShutdownWave{
		{Saved: []string{"db"}, Stopped: []string{"files"}, MemoryMib: 2048, EstimateMs: 31_000},
		{Saved: []string{"dc"}, MemoryMib: 2048, EstimateMs: 21_000},
	}}), nil
}

func withTags(t *testing.T) *fake {
	f := newFake(t)
	f.set(func() { f.tagged = true })
	return f
}

func TestEachOfSeveralVMsGetsItsResult(t *testing.T) {
	f := withTags(t)
	r := f.run(t, "vm", "restart", "DC", "--tag", " SHOP")
	for _, want := range []string{
		"dc was restarted", "app was restarted", "db is skipped: it is offline", "broken: it is busy", "1 of 4 VMs: broken",
	} {
		if !strings.Contains(r.out+r.err, want) || r.status != client.ExitRefused {
			t.Errorf("vm restart = %+v, want %q and the status %d", r, want, client.ExitRefused)
		}
	}
	var results []struct {
		VM, Result string
		Status     int
		Output     *struct{ Name string }
	}
	r = f.run(t, "vm", "restart", "db", "app", "app", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &results); err != nil || len(results) != 2 ||
		results[0].Result != kit.ResultFailed || results[0].Status != r.status || results[0].Output != nil || results[1].Output.Name != "app" {
		t.Errorf("vm restart of a named VM that is off and of another one = %+v, %v; want a failure and a result", r, err)
	}
}

func TestMistypedSelectionChangesNothing(t *testing.T) {
	for _, args := range [][]string{{"app", "nobody"}, {"app", "--tag", "shp"}, {"--tag", ""}, {"app", "files"}} {
		f := withTags(t)
		if r := f.run(t, append([]string{"vm", "reset"}, args...)...); r.status != client.ExitNotFound || len(f.asked) > 1 {
			t.Errorf("vm reset %q = %+v after the requests %v, want the status %d and only a query", args, r, f.asked, client.ExitNotFound)
		}
	}
	if r := withTags(t).run(t, "vm", "start", "Сервер", "1С"); r.status != client.ExitUsage || !strings.Contains(r.err, `"Сервер 1С"`) {
		t.Errorf("vm start with an unquoted name = %+v, want the advice to quote it", r)
	}
}

func TestStartsAreRequestedInTheirOrder(t *testing.T) {
	f := withTags(t)
	f.run(t, "vm", "start", "--tag", "shop", "--tag", "ad")
	var order []string
	for _, m := range regexp.MustCompile(`name:\s*"(\w+)"`).FindAllStringSubmatch(strings.Join(f.asked, "\n"), 4) {
		order = append(order, m[1])
	}
	if got, want := strings.Join(order, " "), "dc db app broken"; got != want {
		t.Errorf("order of the requests = %q, want %q", got, want)
	}
}

func TestListByTagHasWhatGuestsReport(t *testing.T) {
	out := withTags(t).run(t, "vm", "list", "--tag", "shop").out
	if !regexp.MustCompile(`192.0.2.7 \(\+1\) +app \[2J +Debian 12 +Shop`).MatchString(out) || strings.Contains(out, "dc") {
		t.Errorf("vm list --tag shop =\n%s\nwant app with its guest's report as text, and not dc", out)
	}
}
