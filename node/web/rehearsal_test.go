package web

import (
	"context"
	"net/http"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeRehearsals has the rehearsal 17.
type fakeRehearsals struct {
	apipbconnect.UnimplementedRehearsalServiceHandler
}

type rehearsalCall = connect.Request[apipb.RehearsalRequest]

func fakeReport() *apipb.Rehearsal {
	return &apipb.Rehearsal{
		Id: 17, State: "running", Node: "s1", By: "anna", BegunMs: 1767225600000, Total: 3, Finished: 3, Failed: 1,
		Vms: []*apipb.RehearsedVm{
			{
				Number: 1, Name: "dc1", State: "responded", Running: true, HasScreenshot: true, WatchedMs: 180000, AgentAfterMs: 41000,
				HostName: "<b>dc1", MemoryMib: 4096, Cpus: 2, Nics: 1, Firmware: "uefi", SecureBoot: true, Tpm: true, ReadBytes: 1 << 30,
			},
			{Number: 2, Name: "../\"><b>\x1b[2J", State: "ran", HasScreenshot: true},
			{Number: 3, Name: "sql", State: "failed", Reason: "<b>.vmdk is missing"},
		},
	}
}

func (fakeRehearsals) RehearsalList(context.Context, *connect.Request[apipb.RehearsalListRequest]) (
	*connect.Response[apipb.RehearsalListResponse], error,
) {
	summary := fakeReport()
	summary.Vms = nil
	return connect.NewResponse(&apipb.RehearsalListResponse{Rehearsals: []*apipb.Rehearsal{summary}}), nil
}

func (fakeRehearsals) RehearsalShow(context.Context, *rehearsalCall) (*connect.Response[apipb.Rehearsal], error) {
	return connect.NewResponse(fakeReport()), nil
}

func (fakeRehearsals) RehearsalScreenshot(context.Context, *rehearsalCall) (*connect.Response[apipb.VmScreenshotResponse], error) {
	return connect.NewResponse(&apipb.VmScreenshotResponse{Png: []byte("picture")}), nil
}

func TestRehearsalPages(t *testing.T) {
	c, s := serve(t, &fake{})
	anna, rita := browser(t, c, s, "anna"), browser(t, c, s, "rita")
	for path, wants := range map[string][]string{
		"/rehearsals":                          {"Rehearsal 17", "failed or stopped: 1"},
		"/rehearsal?id=17":                     {"Its guest agent responded.", "only its screen shows", ".vmdk is missing", "!<b>"},
		"/rehearsal/screen?id=17&number=1":     {"dc1 runs in rehearsal 17."},
		"/rehearsal/screenshot?id=17&number=1": {"picture"},
	} {
		has(t, anna, s.URL+path, wants...)
		if status, _ := read(t, rita, s.URL+path); status != http.StatusForbidden {
			t.Errorf("a reader gets %s with status %d, want 403", path, status)
		}
	}
	for _, number := range []string{"", "0", "4", "-1", "x", "4294967297"} {
		if status, _ := read(t, anna, s.URL+"/rehearsal/screen?id=17&number="+number); status != http.StatusNotFound {
			t.Errorf("the screen of VM %q has status %d, want 404", number, status)
		}
	}
}
