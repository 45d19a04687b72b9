package agent

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/trust"
	"quorate/node/localdb"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/nodedtest"
	"quorate/resources"
	"quorate/resources/service"
)

// holdingKeeper is a fake noded that only reports its addresses.
type holdingKeeper struct {
	nodedtest.Silent
	addresses []string
}

func (k *holdingKeeper) Status(
	context.Context, *connect.Request[keeperpb.StatusRequest],
) (*connect.Response[keeperpb.StatusResponse], error) {
	return connect.NewResponse(&keeperpb.StatusResponse{Addresses: k.addresses}), nil
}

// TestNameWithoutAServerIsWhereItsAddressIs checks that a name without a DNS server runs on the node that has
// one of its addresses, and needs no action.
func TestNameWithoutAServerIsWhereItsAddressIs(t *testing.T) {
	k := &holdingKeeper{addresses: []string{"192.0.2.1"}}
	r := &roles{a: &Agent{ID: &trust.Identity{NodeID: 1}, DB: localdb.New(), Keeper: k}}
	named := &pb.Resource{
		Name: "dns", Type: resources.TypeName, Settings: map[string]string{"host": "shop.example.com"},
		Needs: []*pb.AnyOf{{Resources: []string{"ip", "ip6"}}},
	}
	all := []*pb.Resource{
		named,
		{Name: "ip", Type: resources.TypeAddress, Settings: map[string]string{"ip": "192.0.2.5"}},
		{Name: "ip6", Type: resources.TypeAddress, Settings: map[string]string{"ip": "2001:db8::5"}},
	}
	it := r.Runner("shop", named, all, 1)
	is := func(want bool) {
		t.Helper()
		if got, err := it.Check(t.Context(), true); got != want || err != nil {
			t.Errorf("Check with the addresses %v = %v, %v, want %v, nil", k.addresses, got, err, want)
		}
	}
	is(false)
	if err := it.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	k.addresses = append(k.addresses, "2001:db8::5")
	is(true)
}

// TestOCFAgentGetsMonitorInterval checks that an OCF agent gets its monitor interval and check level, and
// that the check level is not passed as a parameter.
func TestOCFAgentGetsMonitorInterval(t *testing.T) {
	res := &pb.Resource{
		Name: "db", Type: resources.TypeOCF, Settings: map[string]string{"agent": "heartbeat:pgsql", "pgport": "5433", "OCF_CHECK_LEVEL": "10"},
		Policy: &pb.ResourcePolicy{IsAliveMs: 90_000},
	}
	for op, want := range map[resources.Op]time.Duration{
		resources.Probe: 0, resources.Start: 0, resources.Stop: 0, resources.Force: 0, resources.LooksAlive: cluster.LooksAlive,
		resources.IsAlive: 90 * time.Second,
	} {
		agent := withInterval((&roles{}).Runner("shop", res, nil, 1), res, op).(service.Agent)
		if agent.Interval != want || agent.CheckLevel != "10" || len(agent.Parameters) != 1 || agent.Parameters["pgport"] != "5433" {
			t.Errorf("OCF agent for %s = %+v, want interval %v, check level 10 and only the parameter pgport", op, agent, want)
		}
	}
}
