package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/lab/box"
	"quorate/test/stage"
)

// exec runs a command on any host of the lab.
func exec(s *stage.Stage, host string, argv ...string) (out, errs string, code int) {
	var o, e bytes.Buffer
	code, err := s.Lab.Exec(context.Background(), host, argv, box.Stdio{Out: &o, Err: &e})
	s.Check(err)
	return o.String(), e.String(), code
}

// clusterAt queries the cluster from the administrator's workstation.
func clusterAt(s *stage.Stage) (owner string, err error) {
	out, errs, code := exec(s, lab.Admin, "clusterctl", "--cluster", stage.Cluster, "--timeout", "5s", "cluster", "show", "-o", "json")
	if code != 0 {
		return "", errors.New(errs)
	}
	var c struct{ Owner, State, Detail string }
	if err := json.Unmarshal([]byte(out), &c); err != nil {
		return "", err
	}
	if c.State != "online" {
		return "", fmt.Errorf("it is %s: %s", c.State, c.Detail)
	}
	return c.Owner, nil
}

// holders returns the nodes that have an address on an interface.
func holders(s *stage.Stage, ip string) (out []string) {
	for _, n := range s.Lab.Nodes() {
		if text, _, _ := exec(s, n, "ip", "-o", "addr", "show"); strings.Contains(text, " "+ip+"/") {
			out = append(out, n)
		}
	}
	return out
}

// installClientConfig installs the cluster's client configuration on the administrator's workstation.
func installClientConfig(s *stage.Stage) {
	text := s.Must("s1", "config", "export", "--user", "anna")
	s.Check(os.WriteFile(filepath.Join(s.Lab.AdminConfig(), stage.Cluster+".yaml"), []byte(text), 0o600))
}

// TestClusterRespondsAtItsAddress checks that the cluster's address stays reachable from a workstation,
// whichever node dies.
func TestClusterRespondsAtItsAddress(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	installClientConfig(s)
	owner := ""
	atHome := func(what, not string) {
		t.Helper()
		s.Eventually("the cluster responds: "+what, func() (err error) {
			if owner, err = clusterAt(s); err != nil {
				return err
			}
			if owner == not {
				return fmt.Errorf("%s still responds", not)
			}
			return nil
		})
		s.Tell("%s: %s responds at %s", what, owner, stage.Address)
	}
	atHome("from the beginning", "")
	first := owner
	s.Kill(first)
	atHome("its owner has no power", first)
	s.Start(first)
	s.Eventually("the cluster is healthy", func() error {
		st, err := s.StatusOf(first)
		if err == nil {
			err = st.Well()
		}
		return err
	})
	// The kernel of a hung node still responds on the address.
	second := owner
	s.Hang(second)
	atHome("its owner hangs", second)
	s.Wake(second)
	s.Eventually("one node has the address", func() error {
		if got := holders(s, stage.Address); len(got) != 1 || got[0] != owner {
			return fmt.Errorf("the address is on %v", got)
		}
		return nil
	})
	atHome("its owner woke", second)
	// A restart of noded or clusterd interrupts the address only briefly.
	s.Signal(owner, "noded", 9)
	s.StartDaemon(owner, "noded")
	atHome("noded of its owner restarted", "")
	if _, errs, code := exec(s, lab.Admin, "clusterctl", "--cluster", "elsewhere", "status"); code != 3 ||
		!strings.Contains(errs, "config export") {
		t.Fatalf("the command exited with status %d, want 3 and a hint at config export: %s", code, errs)
	}
}

// TestAddressThatIsUsedIsRefused checks that an address conflict is detected at creation, when the address is
// set, and when it comes up. The error names the other MAC address, and the address is acquired once it is
// free.
func TestAddressThatIsUsedIsRefused(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 2)
	mac, _, _ := exec(s, lab.Admin, "cat", "/sys/class/net/eth0/address")
	mac = strings.TrimSpace(mac)
	take := func(verb, ip string) {
		t.Helper()
		if _, errs, code := exec(s, lab.Admin, "ip", "addr", verb, ip+"/24", "dev", "eth0"); code != 0 {
			t.Fatalf("ip addr %s %s failed: %s", verb, ip, errs)
		}
	}
	refused := func(args ...string) {
		t.Helper()
		if _, errs, code := s.Ctl("s1", args...); code != 4 || !strings.Contains(errs, mac) {
			t.Fatalf("%v: %d, %s; want %s to be named", args, code, errs, mac)
		}
	}
	take("add", stage.Address)
	refused("create", "--name", "c1", "--ip", stage.Address, "--node", "s1", "--node", "s2")
	take("del", stage.Address)
	s.Create()
	const other = "192.168.100.201"
	take("add", other)
	refused("cluster", "set", "--ip", other)
	take("del", other)
	s.Must("s1", "cluster", "set", "--ip", other)
	installClientConfig(s)
	if got := holders(s, stage.Address); len(got) != 0 {
		t.Fatalf("holders of the old address = %v, want none", got)
	}
	owner, err := clusterAt(s)
	s.Check(err)
	// Another host takes the address while its owner is off. The next owner reports the conflict and waits.
	s.Kill(owner)
	take("add", other)
	left := s.Other(owner)
	s.Eventually("the address is refused", func() error {
		var c struct{ State, Detail string }
		if err := json.Unmarshal([]byte(s.Must(left, "cluster", "show", "-o", "json")), &c); err != nil {
			return err
		}
		if c.State != "failed" || !strings.Contains(c.Detail, mac) {
			return fmt.Errorf("it is %s: %s", c.State, c.Detail)
		}
		return nil
	})
	take("del", other)
	s.Eventually("the address is taken when it is free", func() error {
		now, err := clusterAt(s)
		if err == nil && now != left {
			err = fmt.Errorf("%s responds", now)
		}
		return err
	})
}

// TestAddressLeavesANodeWhoseCableIsCut checks that, of three nodes, the one that lost the client network is
// identified. It keeps its VMs, but the address moves.
func TestAddressLeavesANodeWhoseCableIsCut(t *testing.T) {
	skip.UnlessSuite(t, "e2e")
	t.Parallel()
	s := stage.Raise(t, 3)
	s.Create()
	installClientConfig(s)
	var first string
	s.Eventually("the cluster responds", func() (err error) {
		first, err = clusterAt(s)
		return err
	})
	s.Cut(first, lab.Clients)
	s.Eventually("another node responds", func() error {
		owner, err := clusterAt(s)
		if err == nil && owner == first {
			err = fmt.Errorf("%s does", owner)
		}
		return err
	})
	if got := holders(s, stage.Address); len(got) != 1 || got[0] == first {
		t.Fatalf("holders of the address = %v, want one node other than %s", got, first)
	}
	s.Heal(first, lab.Clients)
	if list := events(s, first, "node-down"); len(list) > 0 {
		t.Fatalf("node-down events = %v, want none", list)
	}
}
