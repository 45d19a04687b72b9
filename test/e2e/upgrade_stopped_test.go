package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"quorate/cluster"
	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestUpgradeFromAnOlderRelease stops, installs and starts. The node that had the VM stays off at first, and then returns with its old
// programs.
func TestUpgradeFromAnOlderRelease(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	for name, c := range map[string]struct {
		commit, stop string
		nodes        int
	}{
		"first release":  {commit: release.First, stop: "save", nodes: 2},
		"second release": {commit: release.Second, stop: "stop", nodes: 2},
		"third release":  {commit: release.Third, stop: "stop", nodes: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := raiseWithVM(t, c.nodes, c.commit)
			administrator := export(s, "anna")
			late := leaderOf(s)
			s.Home(late)
			early := slices.DeleteFunc(slices.Clone(s.Lab.Nodes()), func(node string) bool { return node == late })
			if out, code := checkUpgrade(s, early[0]); code == 0 || !strings.Contains(out, "systemctl stop clusterd noded") {
				t.Fatalf("the package's check on a running node ends with status %d, want a refusal with the steps: %s", code, out)
			}
			if c.nodes > 2 {
				checkSingleUpgradedNodeWaits(s, early[0], late)
			}

			s.Must(late, "vm", c.stop, stage.Machine)
			boots := len(s.Console().Boots)
			s.StopDaemons(s.Lab.Nodes()...)
			if out, code := checkUpgrade(s, early[0]); code != 0 {
				t.Fatalf("the package's check on a stopped node ends with status %d: %s", code, out)
			}
			s.InstallAndStart(early...)
			awaitOutput(s, early[0], `"format": `+fmt.Sprint(cluster.PreviousFormat)+",", "cluster show -o json | grep -m1 '\"format\"'")
			s.Eventually("the VM starts without "+late, func() error {
				if out, code := s.Sh(early[0], "clusterctl vm start "+stage.Machine); code != 0 {
					return errors.New(out)
				}
				return nil
			})
			s.Counts()
			if n := len(s.Console().Boots); c.stop == "save" && n != boots {
				t.Errorf("the saved VM has booted %d times, want that it continues", n-boots)
			}

			boots = len(s.Console().Boots)
			s.Check(s.Lab.StartDaemon(context.Background(), late, "clusterd"))
			awaitOutput(s, late, "upgrade this node", "status")
			s.Check(s.Lab.StopDaemon(context.Background(), late, "clusterd"))
			s.InstallAndStart(late)
			s.Healthy()
			awaitNewestFormat(s)
			s.Home(late)
			checkCARotation(s, administrator)
			s.Healthy()
			if n := len(s.Console().Boots); n != boots {
				t.Fatalf("the VM restarted %d times while %s returned, want 0", n-boots, late)
			}
			serves(s, release.Programs(t, c.commit))
		})
	}
}

// checkSingleUpgradedNodeWaits upgrades one node while the others run an older release, which the package cannot notice on a stopped node.
func checkSingleUpgradedNodeWaits(s *stage.Stage, node, owner string) {
	pid, before := vmProcess(s, owner), formatOf(s, owner).Format
	s.Upgrade(node)
	awaitOutput(s, node, "is not upgraded yet", "status")
	awaitOutput(s, node, "nothing can be changed until", "vm stop "+stage.Machine)
	checkSameProcess(s, owner, pid, "the upgrade of "+node)
	if after := formatOf(s, owner).Format; after != before {
		s.Fatalf("the format = %d while older nodes run, want %d as before", after, before)
	}
}

// awaitOutput waits until a command line of clusterctl prints a text, whatever its exit status.
func awaitOutput(s *stage.Stage, node, want, line string) {
	s.AfterBoot(fmt.Sprintf("%s on %s says %q", line, node, want), func() error {
		if out, _ := s.Sh(node, "clusterctl 2>&1 "+line); !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}

// awaitNewestFormat runs `cluster upgrade` until all nodes have reported this version.
func awaitNewestFormat(s *stage.Stage) {
	s.Eventually("the database has the newest format", func() error {
		if out, code := s.Sh("s1", "clusterctl cluster upgrade"); code != 0 {
			return fmt.Errorf("exit status %d: %s", code, out)
		}
		if f := formatOf(s, "s1"); f.Format != cluster.Format {
			return fmt.Errorf("the format is %+v, want %d", f, cluster.Format)
		}
		return nil
	})
}
