package cli

import (
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// TestLongReasonIsCutInTables checks that tables truncate a long reason, while `group show` and -o json print
// all of it.
func TestLongReasonIsCutInTables(t *testing.T) {
	f, why := newFake(t), "no node can take it; not s1: 512 MiB are free, 4096 are needed; not s2: it is being drained"
	f.off = &apipb.GroupInfo{Name: "files1", Type: "vm", State: "failed", Owner: "s2", Detail: why}
	for line, whole := range map[string]bool{"status": true, "vm list": false, "group show files1": true, "status -o json": true} {
		r := f.run(t, strings.Fields(line)...)
		if r.status != 0 || strings.Contains(r.out, why) != whole || !strings.Contains(r.out, "no node can take it; not s1: 512 MiB") {
			t.Errorf("%s = %+v, want the start of the reason; full reason expected: %v", line, r, whole)
		}
	}
}
