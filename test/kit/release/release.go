// Package release provides the source and the programs of earlier commits, for tests of compatibility. Both are cached
// in the user's cache directory, because a commit does not change.
package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// The released commits. Their programs, data and exported names remain supported.
const (
	First  = "da88366b1438751d5d24c9c8ba73913a231da009"
	Second = "31bb8fc56f53d1fc4aa3bea325980374512c6fdf"
	Third  = "f3139bd1eebac14c54ad451c6b9664f40f94147a"
	Fourth = "1325a0ea406437dca94c0742ce81722e469138b5"
)

// All lists the released commits, the oldest first.
var All = []string{First, Second, Third, Fourth}

// Resolve returns the full hash of a commit, or skips the test if this copy of the source has no history.
func Resolve(t *testing.T, commit string) string {
	t.Helper()
	out, err := exec.Command("git", "rev-parse", "--verify", "-q", commit+"^{commit}").Output()
	if err != nil {
		skip.NotApplicable(t, "this copy is shallow or was exported, and does not have the commit %s", commit)
	}
	return strings.TrimSpace(string(out))
}

// Source returns a directory with the files of a commit.
func Source(t *testing.T, commit string) string {
	t.Helper()
	hash := Resolve(t, commit)
	return Cached(t, hash, "source", func(dir string) {
		Run(t, ".", "bash", "-o", "pipefail", "-c", `git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2"`, "-", hash, dir)
	})
}

// Programs returns a directory with clusterd, noded and clusterctl of a commit.
func Programs(t *testing.T, commit string) string {
	t.Helper()
	hash := Resolve(t, commit)
	return Cached(t, hash, "bin", func(dir string) { Build(t, hash, dir, "") })
}

// Build builds the programs of a commit into a directory, with additional flags for the linker and for `go build`.
func Build(t *testing.T, commit, dir, linkerFlags string, buildFlags ...string) {
	t.Helper()
	hash := Resolve(t, commit)
	args := []string{"build", "-buildvcs=false", "-ldflags", "-X quorate/cluster.Version=" + hash[:7] + " " + linkerFlags, "-o", dir + "/"}
	Run(t, Source(t, hash), "go", slices.Concat(args, buildFlags, []string{"./cmd/clusterd", "./cmd/noded", "./cmd/clusterctl"})...)
}

// Cached returns the directory that has a name in the cache of a commit, and calls fill first if it does not exist yet.
// Only releases are kept after the test.
func Cached(t *testing.T, hash, name string, fill func(dir string)) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil || !slices.Contains(All, hash) {
		cache = t.TempDir()
	}
	dir := filepath.Join(cache, "quorate-releases", hash, name)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	partial, err := os.MkdirTemp(filepath.Dir(dir), "partial-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(partial) }()
	fill(partial)
	if err := os.Rename(partial, dir); err != nil && !os.IsExist(err) { // a parallel test may have been faster
		t.Fatal(err)
	}
	return dir
}

// Run runs a program in a directory and returns its standard output. It fails the test if the program fails.
func Run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, &stderr)
	}
	return string(out)
}
