package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/lab/guest"
	"quorate/test/stage"
)

const (
	external  = "External Virtual Network"
	guestHost = "192.168.100.50"
	ownBridge = "ext2" // the bridge on s2
)

// TestVMMigratesBetweenBridges uses a virtual network with different bridges on s1 and s2. Until that is
// configured, the cluster reports the missing bridge and migrates nothing. Afterwards a VM migrates and keeps
// responding to ping.
func TestVMMigratesBetweenBridges(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	if out, code := s.Sh("s2", "ip link set br0 down && ip link set br0 name "+ownBridge+" && ip link set "+ownBridge+" up"); code != 0 {
		t.Fatalf("rename s2's bridge: %s", out)
	}
	s.Create()
	s.Must("s1", "csv", "enable")
	s.Must("s1", "csv", "add")
	s.Must("s1", "vnet", "add", external, "--bridge", "br0")

	cache, err := os.UserCacheDir()
	s.Check(err)
	img, err := guest.Build(t.Context(), guest.Options{Dir: filepath.Join(cache, "quorate-guest"), Address: guestHost + "/24"})
	s.Check(err)
	if _, errs, code := s.Ctl("s1", "vm", "create", stage.Machine, "--image", img.Path, "--network", "Extern"); code != 4 ||
		!strings.Contains(errs, external) {
		t.Fatalf("vm create with an unknown network: status %d, stderr %q, want 4 and %q", code, errs, external)
	}
	s.Must("s1", "vm", "create", stage.Machine, "--image", img.Path, "--memory", "256MiB", "--network", strings.ToLower(external))
	s.Must("s1", "vm", "add", stage.Machine)
	s.Must("s1", "vm", "start", stage.Machine)
	s.Counts()
	s.Must("s1", "vm", "create", "plain", "--image", img.Path, "--memory", "64MiB", "--network", "br0")

	lacksBridge(s)
	s.Counts()
	s.Must("s1", "vnet", "set", external, "--bridge", "s2="+ownBridge)
	s.Must("s1", "live-migrate", stage.Machine, "--to", "s2", "--check")

	pingDuringMigrations(t, s)
	if _, errs, code := s.Ctl("s1", "vnet", "remove", external); code != 4 || !strings.Contains(errs, "is used by "+stage.Machine) {
		t.Fatalf("vnet remove of a network in use: status %d, stderr %q, want 4 and the VM's name", code, errs)
	}
	if out, code := s.Sh("s1", "ip link set br0 down"); code != 0 {
		t.Fatalf("taking br0 down failed: %s", out)
	}
	s.Eventually("the cluster reports that s1's bridge is down", func() error {
		if out := s.Must("s2", "vnet", "list"); !strings.Contains(out, "problem on s1") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// lacksBridge waits until the cluster reports that s2 has no bridge for the network, and checks that no VM
// migrates there.
func lacksBridge(s *stage.Stage) {
	const lacking = external + " uses the bridge br0, which s2 does not have"
	s.Eventually("s2's lack is known", func() error {
		if out := s.Must("s2", "vnet", "show", external); !strings.Contains(out, lacking) {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	for _, args := range [][]string{
		{"live-migrate", stage.Machine, "--to", "s2", "--check"},
		{"live-migrate", stage.Machine, "--to", "s2"},
		{"live-migrate", stage.Machine, "--best"},
	} {
		if out, errs, code := s.Ctl("s1", args...); code == 0 || !strings.Contains(out+errs, lacking) {
			s.Fatalf("%v: status %d, want a refusal with %q:\n%s%s", args, code, lacking, out, errs)
		}
	}
	if out, _, _ := s.Ctl("s1", "validate"); !strings.Contains(out, "s2 has no bridge br0") {
		s.Fatalf("validate does not report that s2 has no bridge br0:\n%s", out)
	}
}

// pingDuringMigrations migrates the VM back and forth while a client pings it.
func pingDuringMigrations(t *testing.T, s *stage.Stage) {
	t.Helper()
	heard := ping(t, s)
	for _, to := range []string{"s2", "s1", "s2"} {
		s.Home(to)
		from := heard.count()
		s.Eventually("the client gets replies from the VM on "+to, func() error {
			if n := heard.count(); n < from+10 {
				return fmt.Errorf("%d replies, %d when the VM arrived", n, from)
			}
			return nil
		})
	}
	if out, _ := s.Sh("s2", "ip -o link show master "+ownBridge); !strings.Contains(out, ": q") {
		t.Fatalf("the VM's tap is not on its bridge: %s", out)
	}
	gap := heard.longest()
	s.Tell("the client got %d replies from the VM, with gaps of at most %v", heard.count(), gap)
	if gap > 5*time.Second {
		t.Errorf("longest gap between ping replies = %v, want at most 5s", gap)
	}
}

// pings records the arrival times of ping replies.
type pings struct {
	mu   sync.Mutex
	at   []time.Time
	rest []byte // of a line
}

// Write parses the output of ping.
func (p *pings) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rest = append(p.rest, text...)
	for {
		line, rest, whole := bytes.Cut(p.rest, []byte("\n"))
		if !whole {
			return len(text), nil
		}
		p.rest = rest
		if bytes.Contains(line, []byte("bytes from "+guestHost)) {
			p.at = append(p.at, time.Now())
		}
	}
}

func (p *pings) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.at)
}

// longest returns the longest gap between two replies.
func (p *pings) longest() (most time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := 1; i < len(p.at); i++ {
		most = max(most, p.at[i].Sub(p.at[i-1]))
	}
	return most.Round(time.Millisecond)
}

// ping pings the guest from the administrator's workstation ten times a second, until the test ends.
func ping(t *testing.T, s *stage.Stage) *pings {
	t.Helper()
	p := &pings{}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = s.Lab.Exec(ctx, lab.Admin, []string{"busybox", "ping", "-i", "0.1", guestHost}, box.Stdio{Out: p, Err: p})
	}()
	t.Cleanup(func() { stop(); <-done })
	s.Eventually("the client gets replies from the VM", func() error {
		if p.count() < 3 {
			return fmt.Errorf("%d replies", p.count())
		}
		return nil
	})
	return p
}
