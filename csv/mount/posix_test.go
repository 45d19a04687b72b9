package mount_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// skippedSuites test features that Linux does not have.
var skippedSuites = []string{"granular", "chflags"}

// TestPOSIX runs pjdfstest on a mounted volume. PJDFSTEST names the directory in which pjdfstest was built,
// with the program next to the tests. There are no known failures.
func TestPOSIX(t *testing.T) {
	suite := os.Getenv("PJDFSTEST")
	if suite == "" {
		skip.OnRequest(t, "PJDFSTEST names no folder with pjdfstest in it (https://github.com/pjd/pjdfstest)")
	}
	r := newRig(t, memoryLUN(512<<20))
	m := r.mount(1)
	tests, err := filepath.Glob(filepath.Join(suite, "tests", "*", "*.t"))
	must(t, err)
	if len(tests) == 0 {
		t.Fatalf("there are no tests in %s", suite)
	}
	passed, failed := 0, 0
	for _, file := range tests {
		kind := filepath.Base(filepath.Dir(file))
		if strings.Contains(strings.Join(skippedSuites, " "), kind) {
			continue
		}
		t.Run(kind+"/"+filepath.Base(file), func(t *testing.T) {
			p, f := runTAPFile(t, m.dir, file)
			passed, failed = passed+p, failed+len(f)
			for _, line := range f {
				t.Errorf("pjdfstest reported a failure: %s", line)
			}
		})
	}
	t.Logf("%d assertions hold, %d do not", passed, failed)
}

var plan = regexp.MustCompile(`(?m)^1\.\.(\d+)`)

// runTAPFile runs one TAP test file, and returns the number of passed checks and the failed checks.
func runTAPFile(t *testing.T, dir, file string) (passed int, failed []string) {
	t.Helper()
	cmd := exec.Command("sh", file)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	text := string(out)
	planned := 0
	if m := plan.FindStringSubmatch(text); m != nil {
		planned, _ = strconv.Atoi(m[1])
	}
	for line := range strings.SplitSeq(text, "\n") {
		switch {
		case strings.HasPrefix(line, "ok"):
			passed++
		case strings.HasPrefix(line, "not ok") && !strings.Contains(line, "# TODO"):
			failed = append(failed, line)
		case strings.HasPrefix(line, "not ok"): // a known deviation of Linux, marked by pjdfstest's authors
			passed++
		}
	}
	if err != nil || planned != passed+len(failed) {
		failed = append(failed, "planned "+strconv.Itoa(planned)+", ran "+strconv.Itoa(passed+len(failed)))
	}
	return passed, failed
}
