package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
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

func (fakeRehearsals) RehearsalEnd(context.Context, *rehearsalCall) (*connect.Response[apipb.Rehearsal], error) {
	return connect.NewResponse(&apipb.Rehearsal{Id: 17, State: "done"}), nil
}

func (fakeRehearsals) RehearsalRemove(context.Context, *rehearsalCall) (*connect.Response[apipb.RehearsalRemoveResponse], error) {
	return connect.NewResponse(&apipb.RehearsalRemoveResponse{}), nil
}

func TestSavedRehearsalKeepsNamesAsText(t *testing.T) {
	dir := t.TempDir()
	said := show(t, newFake(t), "rehearsal show 17 --html "+dir+"/report.html --screenshots "+dir+"/screens")
	page, err := os.ReadFile(dir + "/report.html")
	if err != nil || strings.Contains(string(page), "<b>") || strings.Count(string(page), "data:image/png") != 2 {
		t.Errorf("want a report with two pictures and escaped names; got %v\n%s\n%s", err, said, page)
	}
	if files, _ := filepath.Glob(dir + "/screens/[12]-*.png"); len(files) != 2 {
		t.Errorf("the screenshots are %q, want two", files)
	}
}
