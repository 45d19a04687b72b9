package web

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/host/network/netplan"
	"quorate/host/network/netplan/netplanpb"
	"quorate/internal/message/messagepb"
)

// fakeNetworks has two servers with a plan, and one that is left alone.
type fakeNetworks struct {
	apipbconnect.UnimplementedNetworkPlanServiceHandler
	f *fake
}

func (n fakeNetworks) servers() (all []*netplan.Survey) {
	for number := 1; number <= 2; number++ {
		s := &netplan.Survey{Name: fmt.Sprint("s", number)}
		for i := 1; i <= 6; i++ {
			s.Nics = append(s.Nics, &netplan.NIC{
				Name: fmt.Sprint("eno", i), Mac: fmt.Sprintf("02:00:00:00:0%d:0%d", number, i), Enabled: true, Link: i < 4, Mtu: 1500,
				Port: &netplanpb.SwitchPort{Switch: n.f.userText("core"), Port: n.f.userText("Gi1/0/7")},
			})
		}
		s.Nics[0].Addresses = []*netplanpb.NicAddress{{Prefix: fmt.Sprintf("192.168.100.1%d/24", number)}}
		s.Nics[2].Addresses = []*netplanpb.NicAddress{{Prefix: fmt.Sprintf("10.0.0.1%d/24", number)}}
		all = append(all, s)
	}
	return append(all, &netplan.Survey{Name: "s3", ManagedBy: "NetworkManager"})
}

func (n fakeNetworks) NetworkPlanShow(
	context.Context, *connect.Request[apipb.NetworkPlanShowRequest],
) (*connect.Response[apipb.NetworkPlanInfo], error) {
	info := &apipb.NetworkPlanInfo{Servers: n.servers(), Proposal: netplan.Propose(n.servers(), nil)}
	change, faults := netplan.Complete(info.Proposal, netplan.Surroundings{Servers: info.Servers})
	info.Plan = change.Plan
	return connect.NewResponse(info), faults.Err()
}

func (n fakeNetworks) NetworkPlanCheck(
	_ context.Context, r *connect.Request[apipb.NetworkPlanRequest],
) (*connect.Response[apipb.NetworkPlanResponse], error) {
	change, faults := netplan.Complete(r.Msg.Plan, netplan.Surroundings{Servers: n.servers()})
	res := &apipb.NetworkPlanResponse{Plan: change.Plan, Changed: change.Servers}
	res.Faults, res.CodedFaults = messagepb.SplitAll(faults)
	res.Warnings, res.CodedWarnings = messagepb.SplitAll(change.Warnings)
	return connect.NewResponse(res), nil
}

func TestNetworkPlanPageAndItsMistakes(t *testing.T) {
	c, s := serve(t, &fake{})
	anna := browser(t, c, s, "anna")
	_, page := read(t, anna, s.URL+"/network-plan")
	if !strings.Contains(page, "s3 is left alone, because NetworkManager") || !strings.Contains(page, "&lt;img") ||
		strings.Contains(page, harmful) {
		t.Errorf("want the server that is left alone, and the switch's name as text:\n%s", page)
	}
	page = send(t, anna, s.URL+"/wizard", url.Values{
		"do": {"network-plan"}, "step": {"check"}, "management-nics": {"eno1"}, "management-subnet": {"192.168.100.0"},
		"storage-nics": {"eno3"}, "storage-subnet": {"10.0.0.0/24"}, "storage-vlan": {"ten"}, "storage-mtu": {"90000"},
	})
	for _, field := range []string{"management-subnet", "storage-vlan", "storage-mtu"} {
		if !strings.Contains(page, `id="e-`+field+`"`) {
			t.Errorf("the field %s is not marked:\n%s", field, page)
		}
	}
}
