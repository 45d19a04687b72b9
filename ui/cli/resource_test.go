package cli

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster/api/apipb"
)

// shop is a group of resources, of which one has failed.
var shop = &apipb.GroupInfo{
	Name: "shop", Type: "role", State: "online", Owner: "s1", Epoch: 3, Desired: "started", Detail: "without log", Policy: policyShown,
	Resources: []*apipb.ResourceInfo{
		{
			Name: "ip", Type: "address", State: "online", Settings: map[string]string{"ip": "192.168.100.50"}, Restarts: 1, RestartPeriodMs: 900000,
			RestartDelayMs: 500, LooksAliveMs: 5000, IsAliveMs: 60000, TimeoutMs: 180000,
		},
		{
			Name: "web", Type: "service", State: "online", Settings: map[string]string{"start": "/usr/sbin/nginx"},
			Needs: []string{"ip", "db1|db2"}, Failures: 1,
			Restarts: 3, RestartPeriodMs: 3600000, RestartDelayMs: 500, LooksAliveMs: 5000, IsAliveMs: 60000, TimeoutMs: 180000,
		},
		{
			Name: "log", Type: "ocf", State: "failed", Detail: "it failed 2 times: rsyslogd is not installed on this node",
			Settings: map[string]string{"agent": "heartbeat:rsyslog"}, Failures: 2,
			Restarts: 1, RestartPeriodMs: 900000, RestartDelayMs: 500, LooksAliveMs: 5000, IsAliveMs: 60000, TimeoutMs: 180000, Stays: true,
		},
		{
			Name: "dns", Type: "name", State: "online", Settings: map[string]string{"host": "shop.example.com"}, Needs: []string{"ip"},
			Addresses: []string{"192.168.100.50"},
			Restarts:  1, RestartPeriodMs: 900000, RestartDelayMs: 500, LooksAliveMs: 5000, IsAliveMs: 60000, TimeoutMs: 180000,
		},
	},
}

func (f *fake) GroupCreate(
	_ context.Context, r *connect.Request[apipb.GroupCreateRequest],
) (*connect.Response[apipb.GroupCreateResponse], error) {
	return connect.NewResponse(&apipb.GroupCreateResponse{
		Group: &apipb.GroupInfo{Name: r.Msg.Name, Type: "role", State: "offline", Owner: r.Msg.Node},
	}), nil
}

func (f *fake) GroupMove(
	_ context.Context, r *connect.Request[apipb.GroupMoveRequest],
) (*connect.Response[apipb.GroupMoveResponse], error) {
	g := proto.CloneOf(shop)
	g.Owner = r.Msg.To
	return connect.NewResponse(&apipb.GroupMoveResponse{Group: g}), nil
}

func (f *fake) ResourceSet(
	_ context.Context, r *connect.Request[apipb.ResourceSetRequest],
) (*connect.Response[apipb.ResourceSetResponse], error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.resource = r.Msg
	return connect.NewResponse(&apipb.ResourceSetResponse{Group: shop}), nil
}

func (f *fake) ResourceRemove(
	context.Context, *connect.Request[apipb.ResourceRemoveRequest],
) (*connect.Response[apipb.ResourceRemoveResponse], error) {
	return connect.NewResponse(&apipb.ResourceRemoveResponse{}), nil
}

func TestGroupsOfResourcesAreAsTheyWere(t *testing.T) {
	f := newFake(t)
	f.shops = true
	for name, line := range map[string]string{
		"resource_list": "resource list shop", "resource_show": "resource show shop log",
		"resource_add":    "resource add shop web --type service --needs ip start=/usr/sbin/nginx",
		"resource_remove": "resource remove shop log", "group_show_role": "group show shop", "group_create": "group create shop --node s1",
		"group_names": "group names SHOP.example.com",
		"group_move":  "group move shop --to s2", "group_remove": "group remove shop",
	} {
		golden(t, name, show(t, f, line)+"\n"+show(t, f, line+" -o json"))
	}
	for _, name := range []string{"resource", "resource add", "resource set", "group create", "group names"} {
		golden(t, "help "+name, show(t, f, name+" --help"))
	}
}

func TestResourcesAreSetAsTheFlagsSay(t *testing.T) {
	f := newFake(t)
	f.shops = true
	r := f.run(t, "resource", "set", "shop", "web", "--needs", "ip,db1|db2", "--restarts", "0", "--timeout", "10s", "--on-failure", "stay",
		"check=", "start=/bin/web -x a=b &")
	if r.status != 0 {
		t.Fatalf("resource set = %+v, want status 0", r)
	}
	want := &apipb.ResourceSetRequest{
		Group: "shop", Name: "web", Settings: map[string]string{"check": "", "start": "/bin/web -x a=b &"},
		Needs:    &apipb.Needs{All: []string{"ip", "db1|db2"}},
		Restarts: proto.Int32(0), TimeoutMs: proto.Int64(10000), Stays: new(true), Wait: true,
	}
	if !proto.Equal(f.resource, want) {
		t.Errorf("resource set sent %v, want %v", f.resource, want)
	}
	for line, says := range map[string]string{
		"resource set shop web":                            "name a setting",
		"resource add shop web start=x":                    "name the type with --type: address",
		"resource add shop d --type disk volume=x --force": "or belong to another cluster",
		"resource set shop web check":                      `"check" is not a setting`,
		"resource set shop web --on-failure explode":       "neither move nor stay",
		"resource set shop web --restarts often":           "use a number or default",
		"resource list vWS08-SQL01":                        "its type is vm",
		"group names web.example.com":                      "no group has the name",
		"resource show shop disk":                          `has no resource "disk"`,
		"group remove nothing":                             `there is no group "nothing"`,
		"resource set shop web --restarts 1 a=1 b=2 a=3":   "or is given twice",
	} {
		if r := f.run(t, strings.Fields(line)...); r.status == 0 || !strings.Contains(r.err, says) {
			t.Errorf("%s: status %d, stderr %q, want a failure with %q", line, r.status, r.err, says)
		}
	}
}
