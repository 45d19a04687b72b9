package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/lab/box"
	"quorate/test/stage"
)

// TestUpgradeOfTheLeaderCostsNoVM upgrades the leader first, in each kind of cluster. Its new clusterd starts later than a normal lease
// lasts, as on a slow server. Without the package's script, that costs the VM wherever no other node can lead in time.
func TestUpgradeOfTheLeaderCostsNoVM(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	const slowStart = 2500 * time.Millisecond
	for _, c := range []struct {
		name, mode string
		nodes      int
	}{
		{name: "one node", nodes: 1},
		{name: "two nodes and a witness", nodes: 2},
		{name: "two nodes without a witness", nodes: 2, mode: "node-majority"},
		{name: "disk-only", nodes: 2, mode: "disk-only"},
		{name: "three nodes", nodes: 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := stage.RaiseWith(t, c.nodes, release.Programs(t, release.Fourth))
			s.Create()
			if c.mode != "" {
				s.Must("s1", "quorum", "set", c.mode)
			}
			s.Furnish()
			leader := leaderOf(s)
			owner := leader
			if c.nodes > 1 {
				owner = s.Other(leader)
			}
			s.Home(owner)
			pid := vmProcess(s, owner)
			withLongLeases(s, leader, func() {
				s.Check(s.Lab.StopDaemon(t.Context(), leader, "clusterd"))
				s.Pass(slowStart)
				s.StartDaemon(leader, "clusterd")
			})
			checkSameProcess(s, owner, pid, "the upgrade of the leader")
		})
	}
}

// checkUpgrade runs the script that precedes the installation of a package on a node.
func checkUpgrade(s *stage.Stage, node string) (out string, code int) {
	script, err := filepath.Abs("../../packaging/check-upgrade")
	s.Check(err)
	return s.Sh(node, script+" upgrade 2>&1")
}

// upgradeByPackage upgrades a node as its package does: clusterd restarts, and noded replaces itself, so the node's VMs keep running.
func upgradeByPackage(s *stage.Stage, node string) {
	s.Tell("%s: the package is installed", node)
	oldNoded := s.Lab.Program(node, "noded")
	withLongLeases(s, node, func() {
		s.Check(s.Lab.StopDaemon(context.Background(), node, "clusterd"))
		s.StartDaemon(node, "clusterd")
	})
	// noded executes the path from which it was started. Only this node sees the mount.
	newNoded := s.Lab.Program(node, "noded")
	s.MustSh(node, "mount --bind "+newNoded+" "+oldNoded)
	s.Replace(node)
	s.Eventually("noded runs the new program", func() error {
		if out, code := s.Sh(node, "test /proc/$(pgrep -of '"+stage.Keeper+"')/exe -ef "+newNoded); code != 0 {
			return fmt.Errorf("it does not yet: %s", out)
		}
		return nil
	})
}

// withLongLeases installs this version on a node, and runs the package's script with-long-leases there. Only the test can start the
// lab's daemons, so the script's command waits while restart runs.
func withLongLeases(s *stage.Stage, node string, restart func()) {
	before := sensitivityOf(s, node)
	s.Install(node)
	script, err := filepath.Abs("../../packaging/with-long-leases")
	s.Check(err)
	const begun, ended = "/run/restart-begun", "/run/restart-ended"
	line := fmt.Sprintf(`PATH=%s:$PATH exec "$0" sh -c 'mkfifo %s && touch %s && cat %[2]s'`,
		filepath.Dir(s.Lab.Program(node, "clusterctl")), ended, begun)
	var out strings.Builder
	done := make(chan error, 1)
	go func() {
		code, err := s.Lab.Exec(context.Background(), node, []string{"sh", "-c", line, script}, box.Stdio{Err: &out})
		if err == nil && code != 0 {
			err = fmt.Errorf("with-long-leases: exit status %d: %s", code, &out)
		}
		done <- err
	}()
	s.Eventually("the script runs its command", func() error {
		if out, code := s.Sh(node, "rm "+begun); code != 0 {
			return errors.New(out)
		}
		return nil
	})
	restart()
	s.MustSh(node, ": >"+ended)
	s.Check(<-done)
	s.Tell("%s: the package's script has ended: %s", node, &out)
	if after := sensitivityOf(s, node); after != before {
		s.Fatalf("the sensitivity after the upgrade of %s = %s, want %s as before", node, after, before)
	}
}

func sensitivityOf(s *stage.Stage, node string) string {
	s.Answers(node)
	var shown struct{ Sensitivity string }
	s.Check(json.Unmarshal([]byte(s.Must(node, "cluster", "show", "-o", "json")), &shown))
	return shown.Sensitivity
}
