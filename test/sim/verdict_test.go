package sim

import "testing"

// TestHealthyVerdictKeepsItsPromises cuts the power of a node whenever the verdict is healthy after a storm.
func TestHealthyVerdictKeepsItsPromises(t *testing.T) {
	checkSeeds(t, Options{Theme: verdictTheme.name}, 6, "two healthy verdicts that were tried", func(all Done) bool {
		return all.VerdictsTried >= 2
	})
}
