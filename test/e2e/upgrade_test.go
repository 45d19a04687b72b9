package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/internal/testkit/skip"
	"quorate/test/internal/release"
	"quorate/test/stage"
)

// TestRollingUpgrade upgrades a cluster from each release and from the previous commit to this one, node by node, while
// a VM runs. In between, a VM that the newer version started migrates to the node with the older version and back.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	for name, commit := range map[string]string{
		"first release": release.First, "second release": release.Second, "third release": release.Third,
		"previous commit": "HEAD~1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if commit == "HEAD~1" {
				skip.Slow(t) // its programs are never cached
			}
			roll(t, release.Resolve(t, commit))
		})
	}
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

func roll(t *testing.T, from string) {
	programs := release.Programs(t, from)
	s := stage.RaiseWith(t, 2, programs)
	s.Tell("the nodes have the programs of %s", from[:7])
	s.Create()
	s.Furnish()
	s.Healthy()
	administrator := export(s, "anna")
	s.Upgrade("s2")
	s.Healthy()
	s.Eventually("s2 reports its capabilities", func() error {
		if f := formatOf(s, "s2"); f.Format < cluster.Format && len(f.FormatWaits) == 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
	if f := formatOf(s, "s2"); f.Format < cluster.Format {
		// s1 does not support the newer format yet, so the upgrade is rejected with a reason.
		if _, errs, code := s.Ctl("s2", "cluster", "upgrade"); code == 0 || !strings.Contains(errs, "s1") {
			t.Fatalf("cluster upgrade while s1 is old: status %d, stderr %q, want a refusal that names s1", code, errs)
		}
		s.Tell("the database stays at format %d: %v", f.Format, f.FormatWaits)
	}
	s.Home("s2")
	s.Must("s2", "vm", "stop", stage.Machine)
	s.Must("s2", "vm", "start", stage.Machine)
	s.Counts()
	boots := len(s.Console().Boots)
	s.Home("s1")
	s.Home("s2")
	if formatOf(s, "s2").Format < cluster.Format {
		s.AwaitLeader("s2") // it relieves a leader of an earlier release
	}
	s.Upgrade("s1")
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
	serves(s, programs)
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
