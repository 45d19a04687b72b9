//quorate:tier test

// Package released checks that programs which use a release's Go client still compile. test/e2e checks the
// programs and the stored data of the releases.
package released

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"quorate/test/kit/release"
	"quorate/test/kit/skip"
)

// apidiff is pinned here and not in go.mod, where its modules would choose versions for the product's own.
const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"

// promised matches apidiff's reports about the packages that the manual shows. All others may change.
var promised = regexp.MustCompile(`^- (package quorate/|\./)cluster/(client|api/apipb)[.:]`)

// harmless matches the changes that break no user: a reworded text, and a type that has left a folder which no user could import.
var harmless = regexp.MustCompile(`: value changed from "|quorate/internal/netplan/\S+ to [^/]*quorate/host/network/netplan/`)

func TestExportedNamesAreKept(t *testing.T) {
	skip.UnlessSuite(t, "stored-data")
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
			if line = strings.TrimSpace(line); promised.MatchString(line) && !harmless.MatchString(line) {
				t.Errorf("incompatible with %.8s: %s", hash, line[2:])
			}
		}
	}
}
