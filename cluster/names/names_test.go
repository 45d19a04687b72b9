package names

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/names/namespb"
	"quorate/internal/message/messagepb"
)

func state() *pb.State {
	return &pb.State{
		Cluster: &pb.Cluster{Name: "ws08r2-cl01"},
		Nodes: map[uint64]*pb.Node{
			1: {Id: 1, Name: "s1", Site: "Hall A", Addresses: []*pb.NodeAddress{{Host: "192.0.2.1"}}},
			2: {Id: 2, Name: "S2.lab.local", Addresses: []*pb.NodeAddress{{Host: "2001:db8::2"}}},
		},
		Groups: map[string]*pb.Group{
			"vWS08-SQL01": {Name: "vWS08-SQL01"}, "Бухгалтерия 1": {Name: "Бухгалтерия 1"},
			"web": {Name: "web"}, "WEB": {Name: "WEB"}, "Йод": {Name: "Йод"},
			"shop": {Name: "shop", Resources: []*pb.Resource{{Name: "IP"}, {Name: "db1"}, {Name: "db2"}}},
		},
		Volumes:         map[string]*pb.Volume{"Volume1": {Name: "Volume1"}},
		VirtualNetworks: map[string]*pb.VirtualNetwork{"External": {Name: "External"}},
	}
}

func TestFindIgnoresCase(t *testing.T) {
	for _, c := range []struct {
		kind        namespb.Kind
		typed, want string
	}{
		{namespb.Kind_GROUP, "vws08-sql01", "vWS08-SQL01"},
		{namespb.Kind_GROUP, "БУХГАЛТЕРИЯ 1", "Бухгалтерия 1"},
		{namespb.Kind_GROUP, " бухгалтерия\u00a01 ", "Бухгалтерия 1"},
		{namespb.Kind_GROUP, "и\u0306од", "Йод"}, // as macOS composes it
		{namespb.Kind_GROUP, "web", "web"},
		{namespb.Kind_GROUP, "WEB", "WEB"},
		{namespb.Kind_GROUP, "New One", "New One"},
		{namespb.Kind_NODE, "S1", "s1"},
		{namespb.Kind_NODE, "S1.lab.local", "s1"},
		{namespb.Kind_NODE, "s2", "S2.lab.local"},
		{namespb.Kind_NODE, "s2.LAB.local", "S2.lab.local"},
		{namespb.Kind_NODE, "s2.office.local", "s2.office.local"}, // another server
		{namespb.Kind_NODE, "192.0.2.1", "s1"},
		{namespb.Kind_NODE, "[2001:db8::2]", "S2.lab.local"},
		{namespb.Kind_NODE, "192", "192"},
		{namespb.Kind_VOLUME, "VOLUME1", "Volume1"},
		{namespb.Kind_VIRTUAL_NETWORK, "external", "External"},
		{namespb.Kind_SITE, "hall a", "Hall A"},
		{namespb.Kind_CLUSTER, "WS08R2-CL01", "ws08r2-cl01"},
	} {
		if got, err := Find(state(), c.kind, c.typed); err != nil || got != c.want {
			t.Errorf("the %s %q is %q (%v), want %q", words[c.kind], c.typed, got, err, c.want)
		}
	}
	if _, err := Find(state(), namespb.Kind_GROUP, "Web"); err == nil || !strings.Contains(err.Error(), "WEB, web") {
		t.Errorf("Find of an ambiguous name = %v, want an error that lists WEB and web", err)
	}
	if _, err := Find(state(), namespb.Kind_GROUP, "a\u202eb"); err == nil {
		t.Error("Find accepted a name with a bidirectional override character")
	}
}

func TestRequestGetsTheNamesOfTheCluster(t *testing.T) {
	for _, c := range []struct {
		typed, want proto.Message
		unknown     bool
	}{
		{&apipb.LiveMigrateRequest{Vm: "VWS08-sql01", To: "S1.lab"}, &apipb.LiveMigrateRequest{Vm: "vWS08-SQL01", To: "s1"}, false},
		{&apipb.LiveMigrateRequest{Vm: "vWS08-SQL01"}, &apipb.LiveMigrateRequest{Vm: "vWS08-SQL01"}, false},
		{
			&apipb.ResourceSetRequest{Group: "SHOP", Name: "ip", Needs: &apipb.Needs{All: []string{"DB1|db2", "Ip"}}},
			&apipb.ResourceSetRequest{Group: "shop", Name: "IP", Needs: &apipb.Needs{All: []string{"db1|db2", "IP"}}}, false,
		},
		{
			&apipb.VirtualNetworkSetRequest{Name: "EXTERNAL", Nodes: map[string]string{"S1": "br0", "S2": "br1"}},
			&apipb.VirtualNetworkSetRequest{Name: "External", Nodes: map[string]string{"s1": "br0", "S2.lab.local": "br1"}}, false,
		},
		{
			&apipb.RuleSetRequest{Rule: &apipb.RuleInfo{Name: "New", Groups: []string{"Shop", "WEB"}}},
			&apipb.RuleSetRequest{Rule: &apipb.RuleInfo{Name: "New", Groups: []string{"shop", "WEB"}}}, true,
		},
	} {
		known, err := Resolve(state(), c.typed)
		if err != nil || known == c.unknown || !proto.Equal(c.typed, c.want) {
			t.Errorf("known: %v, %v: it became %v, want %v", known, err, c.typed, c.want)
		}
	}
	twice := &apipb.VirtualNetworkSetRequest{Name: "External", Nodes: map[string]string{"S1": "br0", "s1": "br1"}}
	if _, err := Resolve(state(), twice); err == nil {
		t.Errorf("Resolve accepted two bridges for one node: %v", twice)
	}
}

// fieldsOfNames lists the request field names that usually refer to a cluster object.
var fieldsOfNames = map[string]bool{
	"node": true, "nodes": true, "to": true, "vm": true, "group": true, "groups": true, "volume": true, "rule": true, "cluster_name": true,
}

var otherwise = map[protoreflect.FullName]string{
	"quorate.api.v1.ValidateRequest.nodes": "lines of enrolment, names or addresses of servers",
	"quorate.api.v1.CreateRequest.nodes":   "the same",
	"quorate.api.v1.NodeAddRequest.nodes":  "the same",

	"quorate.api.v1.ClusterRestoreRequest.nodes": "the same",
	"quorate.api.v1.VmImportRequest.vm":          "a name in the imported appliance",
}

// TestEveryNameFieldIsAnnotated checks that no new request field lacks the names_a option.
func TestEveryNameFieldIsAnnotated(t *testing.T) {
	service := apipb.File_cluster_api_apipb_api_proto.Services().ByName("ClusterService")
	seen := map[protoreflect.FullName]bool{}
	var look func(m protoreflect.MessageDescriptor)
	look = func(m protoreflect.MessageDescriptor) {
		if seen[m.FullName()] {
			return
		}
		seen[m.FullName()] = true
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if f.Message() != nil && !f.IsMap() && !messagepb.IsCoded(f) {
				look(f.Message())
			}
			is := f.Kind() == protoreflect.StringKind || f.IsMap()
			if is && fieldsOfNames[string(f.Name())] && otherwise[f.FullName()] == "" && KindOf(f) == namespb.Kind_KIND_UNSPECIFIED {
				t.Errorf("name field %s lacks the option names_a", f.FullName())
			}
		}
	}
	for i := range service.Methods().Len() {
		look(service.Methods().Get(i).Input())
	}
	if len(seen) < 50 {
		t.Fatalf("checked %d messages, want at least 50", len(seen))
	}
}
