package servers

import (
	"maps"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"quorate/cluster/answer"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/node/agent"
)

// TestFenceSettingsAreKept checks that omitted settings are kept as long as the fence agent stays the same.
func TestFenceSettingsAreKept(t *testing.T) {
	old := &pb.PowerSwitch{
		Agent: "fence_ipmilan", Options: map[string]string{"ip": "10.0.0.11", "password": "a", "lanplus": "1"}, Always: true, TimeoutMs: 90_000,
	}
	for _, c := range []struct {
		name string
		set  *apipb.FenceSetRequest
		want *pb.PowerSwitch
	}{
		{
			"another password, an option less",
			&apipb.FenceSetRequest{Agent: "fence_ipmilan", Options: map[string]string{"password": "b", "lanplus": ""}},
			&pb.PowerSwitch{Agent: "fence_ipmilan", Options: map[string]string{"ip": "10.0.0.11", "password": "b"}, Always: true, TimeoutMs: 90_000},
		},
		{
			"not always",
			&apipb.FenceSetRequest{Agent: "fence_ipmilan", Always: new(false), StayOff: new(true)},
			&pb.PowerSwitch{Agent: "fence_ipmilan", Options: old.Options, StayOff: true, TimeoutMs: 90_000},
		},
		{
			"as long as the agent needs",
			&apipb.FenceSetRequest{Agent: "fence_ipmilan", TimeoutMs: proto.Int64(0)},
			&pb.PowerSwitch{Agent: "fence_ipmilan", Options: old.Options, Always: true},
		},
		{
			"another agent",
			&apipb.FenceSetRequest{Agent: "fence_redfish", Options: map[string]string{"ip": "10.0.0.12"}},
			&pb.PowerSwitch{Agent: "fence_redfish", Options: map[string]string{"ip": "10.0.0.12"}, Always: true},
		},
	} {
		if got := newSwitch(old, c.set); !proto.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// TestFenceAgentTimeout checks that the configured timeout is used, and shown in responses.
func TestFenceAgentTimeout(t *testing.T) {
	set := &pb.PowerSwitch{Agent: "fence_azure_arm", TimeoutMs: 240_000}
	if got := agent.SwitchOf(set).Timeout; got != 4*time.Minute {
		t.Errorf("SwitchOf().Timeout = %v, want 4m", got)
	}
	if got := answer.Fence(&pb.Node{Name: "s1", Power: set}).TimeoutMs; got != 240_000 {
		t.Errorf("Fence().TimeoutMs = %d, want 240000", got)
	}
}

// TestFenceSecretsAreHidden checks that responses do not contain the secrets of fence agents.
func TestFenceSecretsAreHidden(t *testing.T) {
	told := answer.Fence(&pb.Node{Name: "s1", Power: &pb.PowerSwitch{Agent: "fence_x", Options: map[string]string{
		"ip": "10.0.0.11", "password": "s", "passwd": "s", "snmp_priv_passwd": "s", "community": "s", "api_token": "s",
		"password_script": "/root/ipmi",
	}}}).Options
	want := map[string]string{
		"ip": "10.0.0.11", "password": "(hidden)", "passwd": "(hidden)", "snmp_priv_passwd": "(hidden)", "community": "(hidden)",
		"api_token": "(hidden)", "password_script": "/root/ipmi",
	}
	if !maps.Equal(told, want) {
		t.Errorf("Fence().Options = %v, want %v", told, want)
	}
}
