package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestDataOfTheFourthReleaseIsUsable lets 1325a0ea write each kind of data that it stores, for today's daemons.
func TestDataOfTheFourthReleaseIsUsable(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
	t.Parallel()
	t.Run("backups, checkpoints, replicas and settings", func(t *testing.T) {
		t.Parallel()
		s := stage.RaiseWith(t, 1, release.Programs(t, release.Fourth))
		useProtectionData := writeProtectionData(t, s)
		upgradeSingleNode(s)
		useProtectionData()
	})
	t.Run("trash, accounts and saved states", func(t *testing.T) {
		t.Parallel()
		checkTrashAccountsAndSavedStates(t, release.Fourth)
	})
	t.Run("witness, record and history", func(t *testing.T) {
		t.Parallel()
		checkWitnessRecordAndHistory(t, release.Fourth)
	})
}

// checkWitnessRecordAndHistory starts one of two nodes alone with today's daemons. It has missed a change, which only the witness's log
// can give it, and no node can send it the record or the history.
func checkWitnessRecordAndHistory(t *testing.T, commit string) {
	s := stage.RaiseWith(t, 2, release.Programs(t, commit))
	s.Create()
	leader := leaderOf(s)
	follower := s.Other(leader)
	addTarget := func(node, name string) error {
		if out, code := s.Sh(node, "clusterctl notify add "+name+" --webhook http://127.0.0.1:1/ --severity error"); code != 0 {
			return errors.New(out)
		}
		return nil
	}
	s.Check(addTarget(follower, "recorded"))
	var sample string
	s.AfterBoot("the history has a sample", func() error { // the first takes up to two minutes
		rows := strings.Split(s.MustSh(follower, "clusterctl load node "+follower+" --format csv"), "\n")
		if len(rows) < 2 {
			return fmt.Errorf("it has only %q", rows)
		}
		sample = rows[1]
		return nil
	})
	searchRecord := func() string {
		return s.Must(follower, "record", "search", "--type", "call", "--user", "root", "-o", "json")
	}
	if out := searchRecord(); !strings.Contains(out, "recorded") {
		t.Fatalf("the release has not recorded the call:\n%s", out)
	}
	s.Kill(follower)
	s.Eventually("the leader commits a change with the witness", func() error { return addTarget(leader, "missed") })
	s.Kill(leader)

	s.Install(follower)
	s.Start(follower)
	s.AwaitLeader(follower)
	if out := s.Must(follower, "notify", "list"); !strings.Contains(out, "recorded") || !strings.Contains(out, "missed") {
		t.Errorf("notify list lacks the target of the node's own log or that of the witness's:\n%s", out)
	}
	if out := searchRecord(); !strings.Contains(out, "recorded") {
		t.Errorf("the record lacks the call that the release has recorded:\n%s", out)
	}
	if out := s.Must(follower, "load", "node", follower, "--format", "csv"); !strings.Contains(out, sample) {
		t.Errorf("the history lacks the release's sample %q:\n%s", sample, out)
	}
}
