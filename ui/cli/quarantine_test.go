package cli

import (
	"context"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

func (f *fake) QuarantineClear(
	_ context.Context, r *connect.Request[apipb.QuarantineClearRequest],
) (*connect.Response[apipb.QuarantineClearResponse], error) {
	return connect.NewResponse(&apipb.QuarantineClearResponse{Node: r.Msg.Node}), nil
}

// TestQuarantineIsShown checks that a quarantine appears in the status and the node list, with its end time.
func TestQuarantineIsShown(t *testing.T) {
	f := newFake(t)
	f.quarantined = true
	golden(t, "quarantined", show(t, f, "node list")+"\n"+show(t, f, "node show s1")+"\n"+show(t, f, "node show s1 -o json"))
}
