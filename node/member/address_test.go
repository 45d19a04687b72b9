package member

import (
	"net/netip"
	"strings"
	"testing"

	pb "quorate/cluster/clusterpb"
)

func TestAddressesThatNoHostCanHave(t *testing.T) {
	for _, c := range []struct{ subnet, ip, want string }{
		{"192.168.100.0/24", "192.168.100.0", "the network 192.168.100.0/24 itself"},
		{"192.168.100.0/24", "192.168.100.255", "broadcast"},
		{"192.168.100.0/24", "192.168.100.1", ""},
		{"192.168.100.0/24", "192.168.100.254", ""},
		{"192.168.100.0/24", "192.168.101.255", ""}, // of another network
		{"192.168.0.0/16", "192.168.100.255", ""},
		{"192.168.100.11/24", "192.168.100.0", "itself"}, // in the form of an interface address
		{"192.168.100.4/30", "192.168.100.7", "broadcast"},
		{"192.168.100.4/31", "192.168.100.4", ""},
		{"192.168.100.4/31", "192.168.100.5", ""},
		{"192.168.100.4/32", "192.168.100.4", ""},
		{"0.0.0.0/0", "255.255.255.255", "broadcast"},
		{"2001:db8::/64", "2001:db8::", "itself"}, // the subnet-router anycast address
		{"2001:db8::/64", "2001:db8::ffff:ffff:ffff:ffff", ""},
		{"2001:db8::/127", "2001:db8::", ""},
		{"2001:db8::/128", "2001:db8::", ""},
		{"nonsense", "192.168.100.0", ""},
	} {
		if got := Reserved(c.subnet, netip.MustParseAddr(c.ip)).String(); (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s on %s: %q, want %q", c.ip, c.subnet, got, c.want)
		}
	}
}

func TestModeThatHasNoUseForTheWitness(t *testing.T) {
	for _, c := range []struct {
		wish       WitnessWish
		mode, want string
	}{
		{WitnessWish{Mode: "Node_And_Disk Majority", Disk: "Cluster Disk 1"}, "node-and-disk-majority", ""},
		{WitnessWish{Mode: "node-majority"}, "node-majority", ""},
		{WitnessWish{Mode: "node-majority", Disk: "Cluster Disk 1"}, "", "choose the mode node-and-disk-majority"},
		{WitnessWish{Mode: "node-and-share-majority", Disk: "Cluster Disk 1"}, "", "choose the mode node-and-disk-majority"},
		{WitnessWish{Mode: "disk-only", Share: "/mnt/w"}, "", "choose the mode node-and-share-majority"},
		{WitnessWish{Mode: "node-mayority"}, "", "did you mean node-majority?"},
	} {
		if got, err := ReadMode(c.wish); string(got) != c.mode || (err == nil) != (c.want == "") ||
			err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %q, %v, want %q, %q", c.wish, got, err, c.mode, c.want)
		}
	}
}

func TestGroupsGetNoAddressThatNoHostCanHave(t *testing.T) {
	m := newTestMember(1, func(s *pb.State) { s.Networks = map[string]*pb.Network{"a": {Subnet: "192.168.100.0/24"}} })
	for ip, good := range map[string]bool{
		"192.168.100.0": false, "192.168.100.255": false, "192.168.100.50": true, "10.0.0.0": true, "": true,
	} {
		if err := m.ForAHost(ip); (err == nil) != good {
			t.Errorf("ForAHost(%q) = %v, want success: %v", ip, err, good)
		}
	}
}
