package setup

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/fakeserver"
)

func TestNormalize(t *testing.T) {
	for n, want := range map[Network]string{
		{Address: " DHCP ", VLAN: "0", DNS: "none"}:                   "dhcp []",
		{Address: "10.0.0.11 255.255.254.0", Gateway: "10.0.1.1"}:     "10.0.0.11/23, gateway 10.0.1.1 []",
		{Address: "10.0.0.0/31", Gateway: "10.0.0.1"}:                 "[]",
		{Address: "10.0.0.11"}:                                        "with a mask",
		{Address: "10.0.0.11/255.0.255.0"}:                            "is not a mask",
		{Address: "10.0.0.255/24"}:                                    "first or last",
		{Address: "10.0.0.011/24"}:                                    "leading zeros",
		{Address: "10.0.0.11/24", Gateway: "10.0.0.11"}:               "not another host",
		{Address: "dhcp", Gateway: "10.0.0.1"}:                        "leave it empty",
		{Address: "dhcp", VLAN: "4095"}:                               "vlan: ",
		{Address: "dhcp", DNS: "10.0.0.1 10.0.0.2;10.0.0.3,10.0.0.4"}: "too many",
	} {
		if got := fmt.Sprint(n.Normalize()); !strings.Contains(got, want) {
			t.Errorf("%#v: got %q, want %q", n, got, want)
		}
	}
}

func TestCheckName(t *testing.T) {
	for name, valid := range map[string]bool{"HV-01.lan": true, "": false, "a-": false, "LocalHost": false, strings.Repeat("a", 64): false} {
		if err := CheckName(name); (err == nil) != valid {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestLeasedDNSYieldsToTheClustersAndOutlastsTheLease(t *testing.T) {
	const block = "# BEGIN Quorate: the cluster's settings overwrite this block. Original mode: 644\nnameserver 10.9.9.9\n# END Quorate\n"
	const leased = "nameserver 10.0.0.2\nsearch office.test\n"
	for before, want := range map[string]string{"nameserver 10.1.1.1\n": leased, block: block + "#quorate-disabled# " + leased} {
		files := fakeserver.New(t)
		files.Write("/etc/resolv.conf", before)
		for _, state := range []string{"DNS=10.0.0.2\nDOMAINS=office.test\n", "OPER_STATE=off\n"} {
			files.Write("/run/systemd/netif/state", state)
			err := Server{files.Root}.AdoptLeasedDNS()
			if got := files.Read("/etc/resolv.conf"); err != nil || got != want {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
		}
	}
}

func TestImageHasEveryKeyboard(t *testing.T) {
	script, err := os.ReadFile("../../../packaging/iso/debian")
	if err != nil {
		t.Fatal(err)
	}
	built := strings.Fields(regexp.MustCompile(`for layout in [^;]*`).FindString(string(script)))
	for _, k := range Keyboards {
		if !slices.Contains(built, k.Code) {
			t.Errorf("the image has no keymap for %s", k.Code)
		}
	}
}
