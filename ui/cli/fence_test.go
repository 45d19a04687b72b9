package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

var switched = &apipb.FenceInfo{Node: "s1", Agent: "fence_ipmilan", Options: map[string]string{"ip": "10.0.0.11", "password": "(hidden)"}}

func (f *fake) FenceList(context.Context, *connect.Request[apipb.FenceListRequest]) (*connect.Response[apipb.FenceListResponse], error) {
	return connect.NewResponse(&apipb.FenceListResponse{Nodes: []*apipb.FenceInfo{switched, {Node: "s2"}}}), nil
}

func (f *fake) FenceSet(_ context.Context, r *connect.Request[apipb.FenceSetRequest]) (*connect.Response[apipb.FenceInfo], error) {
	return connect.NewResponse(&apipb.FenceInfo{
		Node: r.Msg.Node, Agent: r.Msg.Agent, Always: r.Msg.GetAlways(), Options: map[string]string{"ip": r.Msg.Options["ip"]},
	}), nil
}

func (f *fake) FenceTest(context.Context, *connect.Request[apipb.FenceTestRequest]) (*connect.Response[apipb.FenceTestResponse], error) {
	return connect.NewResponse(&apipb.FenceTestResponse{Results: []*apipb.PowerState{
		{Node: "s1", From: "s2", On: true, TookMs: 812},
		{Node: "s2", From: "s1", Error: "fence_ipmilan (action status): Unable to connect/login to fencing device", TookMs: 5003},
	}}), nil
}

func (f *fake) FenceNow(_ context.Context, r *connect.Request[apipb.FenceNowRequest]) (*connect.Response[apipb.FenceNowResponse], error) {
	return connect.NewResponse(&apipb.FenceNowResponse{Node: r.Msg.Node, Agent: "fence_ipmilan"}), nil
}

// TestFenceAgentTimeIsSet checks that --agent-timeout=0 resets the timeout and that omitting the flag keeps
// it.
func TestFenceAgentTimeIsSet(t *testing.T) {
	for flags, want := range map[string]string{
		"--agent-timeout=2m30s": "timeout_ms:150000", "--agent-timeout=0": "timeout_ms:0", "--always": "",
	} {
		f := newFake(t)
		if r := f.run(t, "fence", "set", "s2", "fence_ipmilan", flags); r.status != 0 {
			t.Fatalf("fence set %s = %+v, want status 0", flags, r)
		}
		asked := strings.ReplaceAll(strings.Join(f.asked, "\n"), " ", "")
		if !strings.Contains(asked, want) || want == "" && strings.Contains(asked, "timeout") {
			t.Errorf("fence set %s sent %s, want timeout %q", flags, asked, want)
		}
	}
}

// TestFenceOptionFromFile checks that a secret option can be read from a file instead of the command line.
func TestFenceOptionFromFile(t *testing.T) {
	f := newFake(t)
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("a=secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if r := f.run(t, "fence", "set", "s2", "fence_ipmilan", "--option", "password=@"+file); r.status != 0 {
		t.Fatalf("fence set with an option from a file = %+v, want status 0", r)
	}
	if asked := strings.Join(f.asked, "\n"); !strings.Contains(asked, `"a=secret"`) {
		t.Errorf("fence set sent %s, want the file's contents as the option", asked)
	}
	for _, c := range []struct{ option, want string }{{"password", "write it as name=value"}, {"password=@" + file + "-not", "no such file"}} {
		if r := f.run(t, "fence", "set", "s2", "fence_ipmilan", "--option", c.option); r.status == 0 || !strings.Contains(r.err, c.want) {
			t.Errorf("fence set --option %s: status %d, stderr %q, want a failure with %q", c.option, r.status, r.err, c.want)
		}
	}
}
