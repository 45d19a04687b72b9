package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"quorate/cluster"
	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/lab"
	"quorate/test/stage"
)

// TestRollingUpgrade upgrades a cluster from the previous release and from the previous commit, node by node, while a VM
// runs. In between, one network fails, and a VM that the newer version started migrates to the node with the older version and back.
func TestRollingUpgrade(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	for name, c := range map[string]struct {
		commit      string
		leaderFirst bool
	}{
		"fourth release, leader last":  {commit: release.Fourth},
		"fourth release, leader first": {commit: release.Fourth, leaderFirst: true},
		"previous commit":              {commit: "HEAD~1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			roll(t, release.Resolve(t, c.commit), c.leaderFirst)
		})
	}
}

// TestUpgradedNodeHoldsItsVMWhileVersionsDiffer cuts all networks of both nodes for longer than a lease, when only the VM's node has
// been upgraded.
func TestUpgradedNodeHoldsItsVMWhileVersionsDiffer(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	s := raiseWithVM(t, 2, release.Fourth)
	upgraded, old := "s1", "s2"
	upgradeByPackage(s, upgraded)
	s.Healthy()
	pid := vmProcess(s, upgraded)
	s.Cut(old, "all")
	s.Cut(upgraded, "all")
	s.Pass(5 * time.Second)
	// A leader of the fourth release does not wait for nodes that return after it, and would rightly take the VM over.
	s.Heal(upgraded, "all")
	s.AwaitLeader(upgraded)
	s.Heal(old, "all")
	s.Healthy()
	checkSameProcess(s, upgraded, pid, "a cut of all networks")
}

// raiseWithVM creates a healthy cluster with the programs of a commit, and a VM that runs on s1.
func raiseWithVM(t *testing.T, nodes int, commit string) *stage.Stage {
	s := stage.RaiseWith(t, nodes, release.Programs(t, commit))
	s.Tell("the nodes have the programs of %s", commit[:7])
	s.Create()
	s.Furnish()
	s.Healthy()
	return s
}

func leaderOf(s *stage.Stage) (leader string) {
	s.Eventually("the cluster has a leader", func() error {
		q, err := s.QuorumOf("s1")
		if leader = q.Leader; err == nil && (q.Stale || leader == "") {
			err = fmt.Errorf("the leader is %q (stale: %v)", leader, q.Stale)
		}
		return err
	})
	return leader
}

// vmProcess returns the PID of the VM's QEMU, which must run on the node.
func vmProcess(s *stage.Stage, node string) string {
	return s.MustSh(node, "pgrep -f '^[^ ]*qemu-system.*guest="+stage.Machine+"'")
}

func checkSameProcess(s *stage.Stage, node, pid, after string) {
	s.Counts()
	if now := vmProcess(s, node); now != pid {
		s.Fatalf("the PID of the VM after %s = %s, want %s unchanged", after, now, pid)
	}
}

// cutOneNetwork checks that the VM, which runs on owner, does not notice when the nodes have only their other networks for two leases.
func cutOneNetwork(s *stage.Stage, owner string) {
	pid := vmProcess(s, owner)
	s.Cut(owner, lab.Clients)
	s.Pass(5 * time.Second)
	s.Heal(owner, lab.Clients)
	s.Healthy()
	checkSameProcess(s, owner, pid, "a cut of one network")
}

// format is the database format as `cluster show` reports it.
type format struct {
	Format          uint32
	FormatReachable uint32   `json:"format_reachable"`
	FormatWaits     []string `json:"format_waits"`
}

func formatOf(s *stage.Stage, node string) (f format) {
	s.Check(json.Unmarshal([]byte(s.Must(node, "cluster", "show", "-o", "json")), &f))
	return f
}

func roll(t *testing.T, from string, leaderFirst bool) {
	s := raiseWithVM(t, 2, from)
	administrator := export(s, "anna")
	first := leaderOf(s)
	if !leaderFirst {
		first = s.Other(first)
	}
	last := s.Other(first)
	if out, code := checkUpgrade(s, first); code != 0 {
		t.Fatalf("the package refuses the upgrade with status %d: %s", code, out)
	}
	pid := vmProcess(s, "s1")
	upgradeByPackage(s, first)
	s.Healthy()
	checkSameProcess(s, "s1", pid, "the upgrade of "+first)
	s.Eventually(first+" reports its capabilities", func() error {
		if f := formatOf(s, first); f.Format < cluster.Format && len(f.FormatWaits) == 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
	if f := formatOf(s, first); f.Format < cluster.Format {
		// The other node does not support the newer format yet, so the upgrade is rejected with a reason.
		if _, errs, code := s.Ctl(first, "cluster", "upgrade"); code == 0 || !strings.Contains(errs, last) {
			t.Fatalf("cluster upgrade while %s is old: status %d, stderr %q, want a refusal that names it", last, code, errs)
		}
		s.Tell("the database stays at format %d: %v", f.Format, f.FormatWaits)
	}
	cutOneNetwork(s, "s1")
	s.Home(first)
	s.Must(first, "vm", "stop", stage.Machine)
	s.Must(first, "vm", "start", stage.Machine)
	s.Counts()
	boots := len(s.Console().Boots)
	s.Home(last)
	s.Home(first)
	upgradeByPackage(s, last)
	s.Healthy()
	s.Eventually("both nodes report their capabilities", func() error {
		if f := formatOf(s, "s1"); f.FormatReachable != cluster.Format || len(f.FormatWaits) > 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
	s.Must("s1", "cluster", "upgrade")
	if f := formatOf(s, "s2"); f.Format != cluster.Format {
		t.Fatalf("format after the upgrade = %+v, want %d", f, cluster.Format)
	}
	s.Tell("the database is of format %d", cluster.Format)
	s.Home("s1")
	checkCARotation(s, administrator)
	s.Home("s2")
	s.Healthy()
	if n := len(s.Console().Boots); n != boots {
		t.Fatalf("the VM restarted %d times during the upgrade, want 0", n-boots)
	}
	serves(s, release.Programs(t, from))
}

// serves runs the previous clusterctl against the current daemons. Its commands must work, and their JSON
// output must keep every key.
func serves(s *stage.Stage, programs string) {
	for _, line := range []string{
		"status", "cluster show", "quorum show", "node list", "node show s1", "network list", "disk list", "csv list", "csv show Volume1",
		"vm list", "vm show " + stage.Machine, "group list", "placement show", "failover list", "version",
	} {
		old, code := s.Sh("s1", programs+"/clusterctl "+line+" -o json")
		if code != 0 {
			s.Fatalf("old clusterctl %s: exit status %d\n%s", line, code, old)
		}
		var had, has any
		s.Check(json.Unmarshal([]byte(old), &had))
		s.Check(json.Unmarshal([]byte(s.Must("s1", append(strings.Fields(line), "-o", "json")...)), &has))
		if gone := missingKeys(had, has, ""); len(gone) > 0 {
			s.Fatalf("clusterctl %s -o json lacks the keys %v of the previous release", line, gone)
		}
	}
	for _, line := range []string{"vm stop " + stage.Machine, "vm start " + stage.Machine, "live-migrate " + stage.Machine} {
		if out, code := s.Sh("s1", programs+"/clusterctl "+line); code != 0 {
			s.Fatalf("old clusterctl %s: exit status %d\n%s", line, code, out)
		}
	}
	s.Tell("the old clusterctl works with the current daemons")
}

// missingKeys returns the keys of one JSON value that another lacks.
func missingKeys(had, has any, at string) (out []string) {
	switch had := had.(type) {
	case map[string]any:
		now, _ := has.(map[string]any)
		for key, v := range had {
			if _, ok := now[key]; !ok {
				out = append(out, at+"."+key)
				continue
			}
			out = append(out, missingKeys(v, now[key], at+"."+key)...)
		}
	case []any:
		if now, _ := has.([]any); len(had) > 0 && len(now) > 0 {
			out = missingKeys(had[0], now[0], at+"[]")
		}
	}
	return out
}
