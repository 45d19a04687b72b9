package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// interfaceOf is the interface of a node that has an address.
func interfaceOf(s *stage.Stage, node, ip string) string {
	text, _, _ := exec(s, node, "ip", "-o", "addr", "show")
	for line := range strings.Lines(text) {
		if strings.Contains(line, " "+ip+"/") {
			return strings.Fields(line)[1]
		}
	}
	return ""
}

// TestRemovedAddressesAreRestored checks that the cluster's address and a group's address are restored
// after removal, with events. It also adds resources to the running group: one that fails to start reports
// why, and stays.
func TestRemovedAddressesAreRestored(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	const ip = "192.168.100.60"
	s := stage.Raise(t, 2)
	s.Create()
	if out := s.Must("s1", "cluster", "cpu", "show"); !strings.Contains(out, "auto, which is x86-64-v2 now") {
		t.Errorf("cpu show of a new cluster = %q, want auto with x86-64-v2", out)
	}
	s.Must("s1", "group", "create", "shop", "--node", "s1")
	s.Must("s1", "resource", "add", "shop", "ip", "--type", "address", "ip="+ip)
	s.Must("s1", "group", "start", "shop")
	for _, addr := range []string{stage.Address, ip} {
		var owner string
		s.Eventually("one node has "+addr, func() error {
			got := holders(s, addr)
			if len(got) != 1 {
				return fmt.Errorf("the address is on %v", got)
			}
			owner = got[0]
			return nil
		})
		if _, errs, code := exec(s, owner, "ip", "addr", "del", addr+"/24", "dev", interfaceOf(s, owner, addr)); code != 0 {
			t.Fatalf("removing the address %s from %s failed: %s", addr, owner, errs)
		}
		s.Eventually(addr+" is back, and that is told", func() error {
			if interfaceOf(s, owner, addr) == "" {
				return errors.New("it is not there")
			}
			for _, e := range events(s, "s1", "address-taken") {
				if strings.Contains(e, "removed the address "+addr+" from "+owner) {
					return nil
				}
			}
			return errors.New("the expected event is missing")
		})
	}
	if out := s.Must("s1", "resource", "add", "shop", "web", "--type", "service", "start=sleep 1234 &"); !strings.Contains(out, "online") {
		t.Errorf("resource add printed %q, want the service online", out)
	}
	_, errs, code := s.Ctl("s1", "resource", "add", "shop", "broken", "--type", "service", "--restarts", "0", "--on-failure", "stay",
		"start=exit 7")
	if code != 1 || !strings.Contains(errs, "broken of shop failed on s1") || !strings.Contains(errs, "7") {
		t.Errorf("resource add of a failing service: status %d, stderr %q, want 1 and the service's exit status", code, errs)
	}
	if out := s.Must("s1", "resource", "list", "shop"); !strings.Contains(out, "broken") {
		t.Errorf("resource list = %q, want the failed resource listed", out)
	}
	s.Must("s1", "resource", "add", "shop", "slow", "--type", "service", "--no-wait", "--on-failure", "stay", "start=sleep 20; sleep 1234 &")
	if out := s.Must("s1", "resource", "list", "shop"); !strings.Contains(out, "starting") {
		t.Errorf("resource list after add --no-wait = %q, want the resource starting", out)
	}
}
