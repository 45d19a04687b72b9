package sim

import (
	"testing"
	"time"
)

// TestHealthyVerdictKeepsItsPromises cuts the power of a node whenever the verdict is healthy after a storm.
func TestHealthyVerdictKeepsItsPromises(t *testing.T) {
	checkSeeds(t, Options{Theme: verdictTheme.name}, 6, "two healthy verdicts that were tried", func(all Done) bool {
		return all.VerdictsTried >= 2
	})
}

// In this run a fenced node wakes up, and its VM tries to write while another node backs up the VM's files.
func TestRefusedWriteDoesNotTearABackup(t *testing.T) {
	check(t, Options{Seed: 18, Theme: verdictTheme.name, Until: time.Minute})
}
