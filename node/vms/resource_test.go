package vms

import (
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestGroupsGetNoAddressThatNoHostCanHave(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) { s.Networks = map[string]*pb.Network{"a": {Subnet: "192.168.100.0/24"}} })
	for ip, good := range map[string]bool{
		"192.168.100.0": false, "192.168.100.255": false, "192.168.100.50": true, "10.0.0.0": true, "": true,
	} {
		if err := forAHost(m, ip); (err == nil) != good {
			t.Errorf("ForAHost(%q) = %v, want success: %v", ip, err, good)
		}
	}
}
