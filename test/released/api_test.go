// Package released checks that the exported Go names of each release still compile for their users. test/e2e checks the
// programs and the stored data of the releases.
package released

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorate/test/internal/release"
)

// apidiff is pinned here and not in go.mod, where its modules would choose versions for the product's own.
const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// compatible matches the changes that apidiff reports as incompatible, although they break no user.
var compatible = regexp.MustCompile(strings.Join([]string{
	// Implementations of a generated service embed its Unimplemented type.
	`^- \./\S+connect\.\w+Service(Client|Handler)\.\w+: added$`,
	// The highest database format rises with each release.
	`^- \./cluster\.Format: value changed from \d+ to \d+$`,
	// A reworded text.
	`: value changed from "`,
	// These types have moved, and aliases remain. apidiff does not follow an alias into another package.
	`^- \./cluster/node\.(New|Options|QuorumError|RefusedError|Votes): changed from .* to .*quorate/cluster/(options|replica)\.`,
	// The type of these fields could never be named outside the module.
	`^- \./cluster/(agent\.Agent|member\.Member)\.Meter: changed from \*\S*meter to \*\S+/internal/meter\.Meter$`,
	// The second release added methods to two interfaces, and no declaration is compatible with both releases.
	`^- \./migration/agent\.QEMU\.(Await|Listen)Relay: removed$`,
	`^- \./test/lab/tgt/tgttest\.Target\.TakeLUN: added$`,
}, "|"))

func TestExportedNamesAreKept(t *testing.T) {
	release.Resolve(t, release.First)
	bin := t.TempDir()
	t.Setenv("GOBIN", bin)
	release.Run(t, ".", "go", "install", apidiff)
	tool, today := filepath.Join(bin, "apidiff"), filepath.Join(bin, "today")
	release.Run(t, "../..", tool, "-m", "-w", today, "quorate")
	for _, hash := range release.All {
		released := release.Cached(t, hash, "api", func(dir string) {
			release.Run(t, release.Source(t, hash), tool, "-m", "-w", filepath.Join(dir, "export"), "quorate")
		})
		report := release.Run(t, ".", tool, "-m", "-incompatible", filepath.Join(released, "export"), today)
		if !strings.Contains(report, "./cluster.Format") && hash == release.First {
			t.Errorf("apidiff does not report that cluster.Format has changed since %.8s, so it compares nothing:\n%s", hash, report)
		}
		for line := range strings.Lines(report) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "- ") && !compatible.MatchString(line) {
				t.Errorf("incompatible with %.8s: %s; keep the old name as a Deprecated alias", hash, line[2:])
			}
		}
	}
}
