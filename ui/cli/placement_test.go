package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func room() *apipb.PlacementInfo {
	return &apipb.PlacementInfo{MemoryPercent: 100, Nodes: []*apipb.RoomInfo{
		{Node: "s1", State: "up", MemoryMib: 24576, MemoryGivenMib: 20480, CpusGiven: 8, Machines: 2},
		{Node: "s2", State: "it is being drained", MemoryMib: 24576},
	}}
}

func (f *fake) PlacementShow(
	context.Context, *connect.Request[apipb.PlacementShowRequest],
) (*connect.Response[apipb.PlacementInfo], error) {
	return connect.NewResponse(room()), nil
}

func (f *fake) PlacementSet(
	_ context.Context, r *connect.Request[apipb.PlacementSetRequest],
) (*connect.Response[apipb.PlacementInfo], error) {
	p := room()
	p.MemoryPercent = r.Msg.GetMemoryPercent()
	p.CpuPercent = r.Msg.GetCpuPercent()
	p.Reserve = r.Msg.GetReserve()
	p.Refuse = r.Msg.GetRefuse()
	for _, n := range p.Nodes {
		n.Cpus = 32
	}
	p.Shortages = []*apipb.ShortageInfo{
		{
			Lost: []string{"s1"}, Groups: []string{"web"}, Count: 1, MemoryMib: 2048,
			Text: "were s1 lost, there would be no room for web (2048 MiB)",
		},
	}
	return connect.NewResponse(p), nil
}

// TestPlacementSetSendsOnlyGivenFlags checks that `placement set` changes only the given settings.
func TestPlacementSetSendsOnlyGivenFlags(t *testing.T) {
	for line, want := range map[string]string{
		"--memory 90%":              "memory_percent:90",
		"--memory 120":              "memory_percent:120",
		"--processors unlimited":    "cpu_percent:0",
		"--processors 400%":         "cpu_percent:400",
		"--processors 4":            "4%, or 400%",
		"--processors 4%":           "cpu_percent:4",
		"--processors 400\u00a0%":   "cpu_percent:400",
		"--processors Unlimited":    "cpu_percent:0",
		"--memory 80":               "memory_percent:80",
		"--reserve 0":               "reserve:0",
		"--refuse-starts=false":     "refuse:false",
		"--memory half":             "not a percentage",
		"--memory 0%":               "use at least 1%",
		"--processors -1":           "not a percentage",
		"":                          "name a setting",
		"--reserve 1 --processors ": "not a percentage",
	} {
		f := newFake(t)
		r := f.run(t, append([]string{"placement", "set"}, strings.Split(line, " ")...)...)
		if line == "" {
			r = f.run(t, "placement", "set")
		}
		got := r.err
		if r.status == 0 {
			got = strings.Join(f.asked, "\n")
		}
		if !strings.Contains(got, want) || (r.status == 0) != strings.Contains(want, ":") {
			t.Errorf("%s: exit status %d, got %q, want %q", line, r.status, got, want)
		}
	}
}
