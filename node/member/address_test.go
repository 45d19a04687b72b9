package member

import (
	"net/netip"
	"strings"
	"testing"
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
