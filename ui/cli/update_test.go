package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func updating(state, why string) *apipb.UpdateInfo {
	u := &apipb.UpdateInfo{
		Id: 3, State: state, Why: why, Command: "apt-get -y upgrade", SinceMs: 1_800_000_000_000, Nodes: []*apipb.UpdateNodeInfo{
			{Node: "s2", Step: "done", SinceMs: 1_800_000_100_000, Runs: 1},
			{Node: "s1", Step: "command", SinceMs: 1_800_000_130_000, Runs: 1},
		},
	}
	switch state {
	case "goes on":
		u.Waits = "the command runs on s1"
	case "done":
		u.Nodes[1].Step, u.EndedMs = "done", 1_800_000_200_000
	default:
		u.Nodes[1].Exit = 100
		u.Nodes[1].Output = "Reading package lists...\nE: no space left on device\n"
		u.EndedMs = 1_800_000_200_000
	}
	return u
}

func (f *fake) UpdateRun(_ context.Context, r *connect.Request[apipb.UpdateRunRequest]) (*connect.Response[apipb.UpdateInfo], error) {
	u := updating("goes on", "")
	u.Nodes[0].Step, u.Nodes[1].Step = "drain", "waits"
	return connect.NewResponse(u), nil
}

func (f *fake) UpdateShow(context.Context, *connect.Request[apipb.UpdateShowRequest]) (*connect.Response[apipb.UpdateInfo], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.updateFails {
		return connect.NewResponse(updating("stopped", "the command ended with exit status 100: E: no space left on device")), nil
	}
	return connect.NewResponse(updating("done", "")), nil
}

func (f *fake) UpdateCancel(context.Context, *connect.Request[apipb.UpdateCancelRequest]) (*connect.Response[apipb.UpdateInfo], error) {
	return connect.NewResponse(updating("cancelled", "")), nil
}

func TestUpdateThatStopsIsAFailure(t *testing.T) {
	f := newFake(t)
	f.updateFails = true
	golden(t, "update_stops", show(t, f, "update run --resume")+"\n"+show(t, f, "update show")+"\n"+show(t, f, "status"))
	for line, want := range map[string]string{
		"update run":                      "name the command",
		"update run --resume reboot":      "leave out the command",
		"update run --resume --node s1":   "leave out the command",
		"update run --skip reboot":        "--skip needs --resume",
		"update run apt-get -y":           "unknown shorthand",
		"update run apt-get upgrade --no": "unknown flag",
	} {
		if r := f.run(t, strings.Fields(line)...); r.status != 2 || !strings.Contains(r.err, want) {
			t.Errorf("%s: status %d, stderr %q, want 2 and %q", line, r.status, r.err, want)
		}
	}
}
