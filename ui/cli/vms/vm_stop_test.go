package vms

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// stoppingCluster is a cluster with canned responses to VmStop.
type stoppingCluster struct {
	apipbconnect.ClusterServiceClient
	stopped []*apipb.VmStopResponse // the responses to the next calls; the last one repeats
	off     *apipb.GroupInfo        // a VM that the status shows
	asked   []string                // the VmStop requests, as text
}

func (c *stoppingCluster) VmStop(
	_ context.Context, r *connect.Request[apipb.VmStopRequest],
) (*connect.Response[apipb.VmStopResponse], error) {
	c.asked = append(c.asked, fmt.Sprintf("VmStopRequest %v", r.Msg))
	res := c.stopped[0]
	if len(c.stopped) > 1 {
		c.stopped = c.stopped[1:]
	}
	return connect.NewResponse(res), nil
}

func (c *stoppingCluster) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	status := &apipb.StatusResponse{}
	if c.off != nil {
		status.Groups = append(status.Groups, c.off)
	}
	return connect.NewResponse(status), nil
}

// TestUserIsAskedBeforePowerIsCut checks that the user can extend the guest's timeout or cut the power.
func TestUserIsAskedBeforePowerIsCut(t *testing.T) {
	f := &stoppingCluster{}
	waits := &apipb.VmStopResponse{Group: &apipb.GroupInfo{Name: "web"}, TimeoutMs: 60_000}
	f.stopped = []*apipb.VmStopResponse{
		waits,
		{Group: waits.Group, TimeoutMs: 120_000},
		{Group: &apipb.GroupInfo{Name: "web", Owner: "s1", Ended: "asked", Detail: "its power was cut"}},
	}
	var out, errs bytes.Buffer
	in, typed := io.Pipe()
	a := kit.NewApp(in, &out, &errs)
	c := &client.Client{Cluster: f}
	go func() {
		for _, line := range []string{"what?", "wait", "CUT"} {
			_, _ = io.WriteString(typed, line+"\n")
		}
		typed.Close()
	}()
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"web"}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "web is off, its power was cut") || !strings.Contains(errs.String(), "has not shut down after 1m0s") ||
		!strings.Contains(errs.String(), "after 2m0s") || !strings.Contains(errs.String(), "Type cut or wait") {
		t.Errorf("vm stop printed\n%s\n%s\nwant two prompts and then a power cut", out.String(), errs.String())
	}
	var all []string
	for _, q := range f.asked {
		all = append(all, strings.ReplaceAll(q, "  ", " "))
	}
	want := []string{
		`VmStopRequest name:"web" wait:true ask_ms:300000`,
		`VmStopRequest name:"web" wait:true timeout_ms:120000 ask_ms:300000 wait_ms:60000`,
		`VmStopRequest name:"web" hard:true wait:true wait_ms:60000`,
	}
	if strings.Join(all, "\n") != strings.Join(want, "\n") {
		t.Errorf("asked\n%s\nwant\n%s", strings.Join(all, "\n"), strings.Join(want, "\n"))
	}
}

// TestGuestGetsFullExtraTime checks that the guest gets the whole extension even if the user took long to
// answer.
func TestGuestGetsFullExtraTime(t *testing.T) {
	f := &stoppingCluster{}
	f.stopped = []*apipb.VmStopResponse{
		{Group: &apipb.GroupInfo{Name: "web"}, TimeoutMs: 60_000}, {Group: &apipb.GroupInfo{Name: "web", Owner: "s1", Ended: "guest"}},
	}
	a := kit.NewApp(strings.NewReader("wait\n"), io.Discard, io.Discard)
	clock := time.Unix(0, 0)
	a.Now = func() time.Time { defer func() { clock = clock.Add(350 * time.Second) }(); return clock }
	c := &client.Client{Cluster: f}
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"web"}); err != nil {
		t.Fatal(err)
	}
	if last := f.asked[len(f.asked)-1]; !strings.Contains(last, "timeout_ms:410000") || !strings.Contains(last, "ask_ms:300000") {
		t.Errorf("last request = %s, want timeout_ms:410000 and ask_ms:300000", last)
	}
}

// TestVMShutsDownDuringPrompt checks that the prompt ends without an answer when the VM stops.
func TestVMShutsDownDuringPrompt(t *testing.T) {
	f := &stoppingCluster{}
	f.stopped = []*apipb.VmStopResponse{{Group: &apipb.GroupInfo{Name: "files1"}, TimeoutMs: 60_000}}
	f.off = &apipb.GroupInfo{Name: "files1", State: "offline", Owner: "s2", Ended: "guest"}
	var out, errs bytes.Buffer
	in, typed := io.Pipe()
	defer typed.Close()
	a := kit.NewApp(in, &out, &errs)
	c := &client.Client{Cluster: f}
	if err := (&cmdVMStop{app: a, person: true}).run(t.Context(), c, []string{"Files1"}); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "files1 is off, its operating system has shut down") {
		t.Errorf("vm stop printed\n%s\n%s\nwant a clean shutdown", out.String(), errs.String())
	}
}
