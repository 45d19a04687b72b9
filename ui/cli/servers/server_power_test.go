package servers

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/cluster/client"
	"quorate/ui/cli/kit"
)

// acceptingServers accepts each request to restart a server.
type acceptingServers struct {
	apipbconnect.ServerServiceClient
}

func (acceptingServers) ServerPower(
	context.Context, *connect.Request[apipb.ServerPowerRequest],
) (*connect.Response[apipb.ServerPowerResponse], error) {
	return connect.NewResponse(&apipb.ServerPowerResponse{Node: "s1"}), nil
}

func TestRebootTakesANameInAnyCaseButNoEmptyOne(t *testing.T) {
	cl := &client.Client{Cluster: &drainRecorder{drain: &apipb.DrainInfo{State: "drained"}}, Servers: acceptingServers{}}
	cmd := &cmdServerStop{app: kit.NewApp(nil, t.Output(), t.Output()), action: "reboot"}
	for name, want := range map[string]bool{"S1": true, "": false} {
		if err := cmd.run(t.Context(), cl, []string{name}); (err == nil) != want {
			t.Errorf("server reboot %q = %v, want success: %v", name, err, want)
		}
	}
}

func TestRebootForcesADrainThatWaits(t *testing.T) {
	node := &apipb.NodeInfo{Name: "s1", Drain: &apipb.DrainInfo{State: "draining", Why: "new memory"}}
	for force, want := range map[string]*apipb.NodeDrainRequest{"": nil, "save": {Node: "s1", Force: "save", Why: "new memory"}} {
		if got := (&cmdServerStop{force: force}).drainRequest(node); !proto.Equal(got, want) {
			t.Errorf("with --force %q the request is %v, want %v", force, got, want)
		}
	}
}
