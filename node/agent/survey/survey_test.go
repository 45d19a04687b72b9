package survey

import (
	"context"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// TestTimeSource reads what chronyd answers, through a program in its place.
func TestTimeSource(t *testing.T) {
	const rest = ",2,1766592000.1,0.000001,0.000002,0.000003,-12.3,0.001,0.02,0.003,0.0004,64.8,"
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, c := range []struct {
		out, text string
		synced    bool
	}{
		{"C0A80001,192.168.0.1" + rest + "Normal", "follows 192.168.0.1", true},
		{"50505300,PPS" + rest + "Normal", "follows PPS", true},
		{"00000000," + rest + "Not synchronised", "reaches no time source", false},
		{"7F7F0101," + rest + "Normal", "only the server's own clock", false},
	} {
		script := "#!/bin/sh\n[ \"$*\" = '-c tracking' ] && echo '" + c.out + "'\n"
		if err := os.WriteFile(filepath.Join(dir, "chronyc"), []byte(script), 0o755); err != nil {
			t.Fatal(err)
		}
		if got := Time(t.Context()); got.Synchronised != c.synced || !strings.Contains(got.Text, c.text) {
			t.Errorf("Time with chronyc output %s = %v, want synchronised = %v and %q", c.out, got, c.synced, c.text)
		}
	}
	for _, out := range []string{"", "506 Cannot talk to daemon", "a,b,c", "\"", "C0A80001"} {
		if got := tracking(out); got != nil {
			t.Errorf("tracking(%q) = %v, want nil", out, got)
		}
	}
}

// TestKernelsClock asks the kernel where there is no chronyd. What it says depends on this machine.
func TestKernelsClock(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if got := Time(t.Context()); !strings.Contains(got.Text, "clock") || strings.Contains(got.Text, "chronyd") {
		t.Errorf("Time without chronyc = %v, want the kernel's status", got)
	}
}

func TestProgramsAreFound(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	installed := func(name string) bool {
		i := slices.IndexFunc(Programs(), func(p *apipb.Program) bool { return p.Name == name })
		return Programs()[i].Installed
	}
	for _, name := range []string{"qemu-img", "mkfs.xfs", "swtpm"} {
		if installed(name) {
			t.Errorf("%s was found in an empty directory", name)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
		if !installed(name) {
			t.Errorf("%s was not found after it was installed", name)
		}
	}
}

// TestResolve has a resolver of its own, so that the test asks no other server.
func TestResolve(t *testing.T) {
	was := lookup
	defer func() { lookup = was }()
	lookup = func(_ context.Context, host string) ([]netip.Addr, error) {
		if host == "s1" {
			return []netip.Addr{netip.MustParseAddr("192.168.0.10"), netip.MustParseAddr("::ffff:192.168.0.10"), netip.MustParseAddr("fd00::1")}, nil
		}
		return nil, &net.DNSError{Err: "no such host", Name: host, Server: "192.168.0.53:53"}
	}
	got := Resolve(t.Context(), []string{"s2", "s1"})
	if len(got) != 2 || got[0].Host != "s2" || got[0].Error != "no such host" ||
		!slices.Equal(got[1].Addresses, []string{"192.168.0.10", "fd00::1"}) {
		t.Errorf("Resolve = %v, want an error for s2 and two addresses for s1", got)
	}
}
