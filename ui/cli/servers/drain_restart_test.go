package servers

import (
	"context"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// drainRecorder is a cluster whose only node has the given drain. It keeps the last request for a drain.
type drainRecorder struct {
	apipbconnect.ClusterServiceClient
	drain *apipb.DrainInfo
	asked *apipb.NodeDrainRequest
}

func (d *drainRecorder) NodeDrain(
	_ context.Context, r *connect.Request[apipb.NodeDrainRequest],
) (*connect.Response[apipb.NodeDrainResponse], error) {
	d.asked = r.Msg
	return connect.NewResponse(&apipb.NodeDrainResponse{Node: "s1"}), nil
}

func (d *drainRecorder) Status(context.Context, *connect.Request[apipb.StatusRequest]) (*connect.Response[apipb.StatusResponse], error) {
	return connect.NewResponse(&apipb.StatusResponse{Nodes: []*apipb.NodeInfo{{Name: "s1", Drain: d.drain}}}), nil
}

func TestRestartKeepsAManualDrain(t *testing.T) {
	for name, c := range map[string]struct {
		before      *apipb.DrainInfo
		wantResumed bool
		wantWhy     string
	}{
		"not drained":            {nil, true, "the restart of noded"},
		"drained for a shutdown": {&apipb.DrainInfo{Shutdown: true, Why: "its shutdown"}, true, "the restart of noded"},
		"drained by hand":        {&apipb.DrainInfo{Why: "new memory"}, false, "new memory"},
	} {
		cluster := &drainRecorder{drain: c.before}
		cmd := &cmdNodeDrain{app: kit.NewApp(nil, t.Output(), t.Output()), local: true, noWait: true, reason: "restart"}
		if err := cmd.run(t.Context(), &client.Client{Cluster: cluster}, nil); err != nil {
			t.Fatalf("%s: node drain --for restart = %v, want nil", name, err)
		}
		if got := cluster.asked; got.Check || got.Shutdown != c.wantResumed || got.Why != c.wantWhy {
			t.Errorf("%s: the request is %v, want shutdown=%v and why=%q", name, got, c.wantResumed, c.wantWhy)
		}
	}
}
