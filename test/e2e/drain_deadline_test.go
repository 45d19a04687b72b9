package e2e

import (
	"testing"

	"quorate/test/kit/skip"
	"quorate/test/stage"
)

// TestDrainWithADeadlineSavesASlowVM drains a node whose VM would need minutes to migrate. The VM then continues on the other node, and
// is shut down there.
func TestDrainWithADeadlineSavesASlowVM(t *testing.T) {
	skip.Slow(t)
	t.Parallel()
	s := stage.Raise(t, 2)
	s.Create()
	s.Furnish()
	s.Home("s1")
	s.Must("s1", "migration", "set", "--bandwidth", "1MiB", "--compress", "off")
	checkOutputContains(s, "s1 is drained", "node", "drain", "s1", "--force", "save", "--within", "30s", "--timeout", "2m")
	checkOutputContains(s, "is running out of time", "events", "--group", stage.Machine)
	checkOutputContains(s, `"state": "saved"`, "vm", "show", stage.Machine, "-o", "json")
	checkOutputContains(s, "runs on s2", "vm", "start", stage.Machine, "--on", "best")
	checkOutputContains(s, "its operating system has shut down", "vm", "shutdown", stage.Machine, "--timeout", "2m")
}
