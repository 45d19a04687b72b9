//quorate:tests drivers

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// prelude has a function that fails only in the first run of a test.
const prelude = `package lab
import ("os"; "testing")
func flake(t *testing.T) {
	if _, err := os.Stat("ran"); err != nil {
		os.WriteFile("ran", nil, 0o600)
		t.Fatal("flaky")
	}
}
`

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		name, source, retry, flag string
		strict, green, background bool
		line                      string
	}{
		{name: "flaky lab test", source: `func TestA(t *testing.T) { flake(t) }`, retry: "lab", green: true, line: "NEEDED A RETRY lab TestA"},
		{
			name: "cause of a retry behind logs", retry: "lab", green: true,
			source: `func TestA(t *testing.T) { t.Cleanup(func() { for i := range 9 { t.Log("node", i, "\n\tlog.go:1: line") } }); flake(t) }`,
			line:   "last messages of lab TestA:\n    lab_test.go:6: flaky\n    lab_test.go:9: node 8 \n\n1 passed",
		},
		{name: "flaky unit test", source: `func TestA(t *testing.T) { flake(t) }`, retry: "other", line: "FAILED lab TestA"},
		{
			name:   "broken subtest behind a flaky one",
			source: `func TestA(t *testing.T) { _ = t.Run("flaky", flake) && t.Run("broken", func(t *testing.T) { t.Fatal("broken") }) }`,
			retry:  "lab", line: "FAILED lab TestA/broken",
		},
		{
			name:   "test behind a panic",
			source: `func TestA(t *testing.T) { defer func() { if t.Failed() { panic("first run") } }(); flake(t) }; func TestB(t *testing.T) {}`,
			retry:  "lab", line: "DID NOT RUN lab TestB",
		},
		{name: "background", source: `func TestA(t *testing.T) {}`, background: true, green: true, line: "1 passed"},
		{name: "flaky in the background", source: `func TestA(t *testing.T) { flake(t) }`, background: true, line: "FAILED lab TestA"},
		{name: "selection", source: `func TestA(t *testing.T) {}; func TestB(t *testing.T) {}`, flag: "-run=A", green: true, line: "1 passed"},
		{name: "no such subtest", source: `func TestA(t *testing.T) { t.Run("a", flake) }`, flag: "-run=A/b", line: "NO TEST RAN"},
		{name: "selection is skipped", source: `func TestA(t *testing.T) { t.Skip("on request: x") }`, flag: "-run=A", line: "NO TEST RAN"},
		{name: "TestMain runs nothing", source: `func TestMain(*testing.M) {}; func TestA(t *testing.T) {}`, line: "DID NOT RUN lab TestA"},
		{name: "TestMain fails", source: `func TestMain(m *testing.M) { m.Run(); os.Exit(1) }; func TestA(t *testing.T) {}`, line: "FAILED lab"},
		{name: "no compilation", source: `func TestA(t *testing.T) { undefined() }`, retry: "lab", line: "DID NOT RUN lab TestA"},
		{name: "missing program", source: `func TestA(t *testing.T) { t.Skip("no qemu") }`, green: true, line: "skipped lab TestA: no qemu"},
		{
			name: "missing program in CI", source: `func TestA(t *testing.T) { t.Skip("no qemu") }`, strict: true,
			line: "SKIPPED lab TestA: no qemu",
		},
		{name: "marked skip in CI", source: `func TestA(t *testing.T) { t.Skip("on request: x") }`, strict: true, green: true, line: "1 skipped"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			r := &runner{dir: t.TempDir(), out: &out, log: io.Discard, strict: c.strict}
			if c.retry != "" {
				r.retry = regexp.MustCompile(c.retry)
			}
			for name, text := range map[string]string{"go.mod": "module lab\ngo 1.22\n", "lab_test.go": prelude + c.source} {
				if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			args := strings.Fields("-count=1 -vet=off ./... " + c.flag)
			if c.background {
				args = append(args, "-background")
			}
			err := r.run(t.Context(), parseGroups(args))
			if (err == nil) != c.green || !strings.Contains(out.String(), c.line) {
				t.Errorf("run = %v, want success %v and %q in the output:\n%s", err, c.green, c.line, &out)
			}
		})
	}
}

func TestInterruptionNamesTheRunningTests(t *testing.T) {
	var out strings.Builder
	r := &runner{out: &out, results: results{}}
	for _, event := range [][2]string{
		{"run", "TestHangs"}, {"run", "TestQueued"}, {"pause", "TestQueued"}, {"run", "TestDone"}, {"pass", "TestDone"},
	} {
		r.record(r.results, fmt.Appendf(nil, `{"Action": %q, "Package": "lab", "Test": %q}`, event[0], event[1]))
	}
	r.reportInterruption()
	if got := out.String(); !strings.HasPrefix(got, "INTERRUPTED lab TestHangs after ") || strings.Count(got, "\n") != 1 {
		t.Errorf("the report is %q, want one line for TestHangs", got)
	}
}

func TestTestsThatFailTogetherCountAsOneStall(t *testing.T) {
	for want, spans := range [][][2]int64{{}, {{0, 9}, {3, 8}, {5, 70}, {7, 8}}, {{0, 99}, {1, 2}, {3, 4}}, {{1, 2}, {5, 6}, {3, 4}}} {
		rs := results{}
		for _, span := range spans {
			rs[testID{"lab", fmt.Sprint(span)}] = &result{resumed: time.Unix(span[0], 0), ended: time.Unix(span[1], 0)}
		}
		if got := rs.stallsOf(rs.sortedIDs()); got != want {
			t.Errorf("failures in the seconds %v count as %d stalls, want %d", spans, got, want)
		}
	}
}
