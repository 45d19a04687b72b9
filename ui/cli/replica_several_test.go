package cli

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

func (f *fake) ReplicaList(
	context.Context, *connect.Request[apipb.ReplicaListRequest],
) (*connect.Response[apipb.ReplicaListResponse], error) {
	return connect.NewResponse(&apipb.ReplicaListResponse{
		Replicas: []*apipb.ReplicaInfo{{Machine: "web"}, {Machine: "broken"}, {Machine: "DC"}},
	}), nil
}

func (f *fake) ReplicaFailover(
	_ context.Context, r *connect.Request[apipb.ReplicaFailoverRequest], out *connect.ServerStream[apipb.ReplicaUpdate],
) error {
	f.set(func() { f.asked = append(f.asked, r.Msg.Machine) })
	if r.Msg.Machine == "broken" || !r.Msg.Start.GetNoWait() {
		return connect.NewError(connect.CodeFailedPrecondition, errors.New("no restore point has arrived"))
	}
	return out.Send(&apipb.ReplicaUpdate{Machine: r.Msg.Machine, Done: true})
}

func TestSeveralReplicasFailOverInTheirOrder(t *testing.T) {
	f := newFake(t)
	failover := func(names ...string) result {
		return f.run(t, append([]string{"replica", "failover", "--force", "--yes", "--no-wait", "-ojson"}, names...)...)
	}
	failedOver := func() []string {
		return slices.DeleteFunc(slices.Clone(f.asked), func(request string) bool { return request == "ReplicaListRequest" })
	}
	for want, names := range map[string][]string{`no replica "wbe"`: {"DC", "wbe"}, "DC is named twice": {"DC", "dc"}} {
		if got := failover(names...); !strings.Contains(got.err, want) || len(failedOver()) > 0 {
			t.Errorf("failover of %q = %+v with the requests %q, want %q and none", names, got, f.asked, want)
		}
	}
	got := failover("dc", "broken", "web")
	if want := []string{"DC", "broken", "web"}; !slices.Equal(failedOver(), want) || got.status != client.ExitRefused {
		t.Errorf("the requests are %q and the status %d, want %q and 4", f.asked, got.status, want)
	}
	var results []kit.VMResult
	err := json.Unmarshal([]byte(got.out), &results)
	if kinds := kit.Map(results, func(r kit.VMResult) string { return r.Result }); !slices.Equal(kinds, []string{"done", "failed", "done"}) {
		t.Errorf("the output is %s (%v), want a result for each VM", got.out, err)
	}
}
