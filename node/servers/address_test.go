package servers

import (
	"testing"

	"connectrpc.com/connect"
)

func TestAddressOfTheClusterAsPeopleWriteIt(t *testing.T) {
	for text, want := range map[string]string{
		"192.168.100.200": "192.168.100.200", " 192.168.100.200/24": "192.168.100.200", "2001:DB8:0::200": "2001:db8::200",
		"[2001:db8::200]": "2001:db8::200", "::ffff:192.168.100.200": "192.168.100.200",
	} {
		if got, err := readAddress(text); err != nil || got != want {
			t.Errorf("%q is %q, %v, want %q", text, got, err, want)
		}
	}
	for _, text := range []string{"", "192.168.100", "192.168.100.020", "fe80::1%eth0", "san"} {
		if got, err := readAddress(text); connect.CodeOf(err) != connect.CodeInvalidArgument {
			t.Errorf("readAddress(%q) = %q, %v, want InvalidArgument", text, got, err)
		}
	}
}
