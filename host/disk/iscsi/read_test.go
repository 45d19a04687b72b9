package iscsi

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestPortalsAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]string{
		"192.168.1.5": "192.168.1.5:3260", "192.168.1.5:3261": "192.168.1.5:3261", " 192.168.1.5: ": "192.168.1.5:3260",
		"iscsi://192.168.1.5": "192.168.1.5:3260", "ISCSI://192.168.1.5:3261/": "192.168.1.5:3261", "192.168.1.5/24": "192.168.1.5:3260",
		"192.168.1.5/24:3261": "192.168.1.5:3261", "192.168.1.5:3261/24": "192.168.1.5:3261",
		"192.168.1.5:3260,1": "192.168.1.5:3260", // as iscsiadm prints it
		"2001:db8::5":        "[2001:db8::5]:3260", "2001:DB8::5/64": "[2001:db8::5]:3260", "[2001:db8::5]": "[2001:db8::5]:3260",
		"[2001:db8::5]:3261": "[2001:db8::5]:3261", "iscsi://[2001:db8::5]": "[2001:db8::5]:3260",
		"fe80::1%eth0": "[fe80::1%eth0]:3260", "san": "san:3260", "san.example.com:3260": "san.example.com:3260", "san_1": "san_1:3260",
	} {
		if got, err := ReadPortal(text); err != nil || got != want {
			t.Errorf("%q is %q, %v, want %q", text, got, err, want)
		}
		if again, err := ReadPortal(want); err != nil || again != want {
			t.Errorf("%q becomes %q, %v", want, again, err)
		}
	}
	for text, want := range map[string]string{
		"": "no host", "http://san": "begins with http", "san:0": "not a port", "san:70000": "not a port", "san:iscsi": "not a port",
		"san 3260": "no host", ":3260": "no host", "user@san": "no host",
		"2001:db8::5:3260": "could be either the port", "2001:db8:::5": "not an IPv6 address", "san/iqn.2011-08.example:san/1": "no path",
		"192.168.1.5,192.168.1.6": "no host", "\x1b[31m": "no host",
	} {
		if got, err := ReadPortal(text); err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "192.168.0.1:3260") {
			t.Errorf("%q is %q, %v, want an error with %q", text, got, err, want)
		}
	}
}

func TestNamesAreCaseInsensitive(t *testing.T) {
	for text, want := range map[string]string{
		"IQN.2011-08.Example:SAN": "iqn.2011-08.example:san", "EUI.02004567A425678D": "eui.02004567a425678d",
		" iqn.2011-08.example:san\n": "iqn.2011-08.example:san",
		"iqn.2011-08.example:SAN":    "iqn.2011-08.example:SAN", // some targets compare names case-sensitively
	} {
		if got, err := ReadName(text); err != nil || got != want {
			t.Errorf("%q is %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"", "san", "iqn.a b", "iqn.a/b", "iqn." + strings.Repeat("x", 300)} {
		if got, err := ReadName(text); err == nil {
			t.Errorf("ReadName(%q) = %q, want an error", text, got)
		}
	}
	o := Options{URL: "ISCSI://SAN/IQN.2026-11.X:Y/3", InitiatorName: "IQN.2026-11.a:S1"}
	if err := o.EnsureDefaults(); err != nil || o.Target != "iqn.2026-11.x:y" || o.InitiatorName != "iqn.2026-11.a:s1" || o.LUN != 3 {
		t.Errorf("EnsureDefaults gave %+v, %v; want lower-case names and LUN 3", o, err)
	}
}

// TestEveryAddressIsAPortal checks that any IP address parses as a portal, in all common notations.
func TestEveryAddressIsAPortal(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var ip netip.Addr
		if rapid.Bool().Draw(t, "IPv6") {
			ip = netip.AddrFrom16([16]byte(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "ip"))).Unmap()
		} else {
			ip = netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "ip")))
		}
		port := uint16(rapid.IntRange(1, 65535).Draw(t, "port"))
		want := netip.AddrPortFrom(ip, port).String()
		typed := rapid.SampledFrom([]string{"", " ", "iscsi://", "ISCSI://"}).Draw(t, "before") + want +
			rapid.SampledFrom([]string{"", " ", "/24", ",1"}).Draw(t, "behind")
		if got, err := ReadPortal(typed); err != nil || got != want {
			t.Fatalf("%q is %q, %v, want %q", typed, got, err, want)
		}
	})
}

// FuzzReadPortal checks that the result of ReadPortal is a valid portal that parses to itself.
func FuzzReadPortal(f *testing.F) {
	for _, text := range []string{"192.168.1.5/24", "iscsi://[2001:db8::5]:3260,1", "fe80::1%eth0", "san:", "[san]:1", `::%"`, "::%a/b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		portal, err := ReadPortal(text)
		if err != nil {
			return
		}
		if host, port, err := net.SplitHostPort(portal); err != nil || host == "" || port == "" {
			t.Errorf("ReadPortal(%q) = %q, want a host and a port (SplitHostPort: %v)", text, portal, err)
		}
		if again, err := ReadPortal(portal); err != nil || again != portal {
			t.Errorf("ReadPortal(%q) = %q, and ReadPortal of that = %q, %v; want the same portal", text, portal, again, err)
		}
	})
}
