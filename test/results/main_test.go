package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/test/kit/skip"
)

// TestVerdicts judges the events of real runs of `go test`.
func TestVerdicts(t *testing.T) {
	skip.IfShort(t)
	const source = `package lab
import ("os"; "testing")
func TestMain(m *testing.M) { if os.Getenv("LAZY") == "" { m.Run() } }
func TestPasses(t *testing.T) { t.Run("sub", func(*testing.T) {}) }
func TestNeedsQEMU(t *testing.T) { t.Log("looking"); t.Skip("no qemu") }
func TestOnRequest(t *testing.T) { t.Skip("on request: x") }
`
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": "module lab\ngo 1.27\n", "lab_test.go": source} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name, run, lazy string
		strict, passes  bool
		says            string
	}{
		{name: "selection", run: "Passes/sub", strict: true, passes: true},
		{name: "no such test", run: "Other", says: "NO TEST RAN"},
		{name: "no such subtest", run: "Passes/other", says: "NO TEST RAN"},
		{name: "selection is skipped", run: "OnRequest", says: "NO TEST RAN"},
		{name: "TestMain runs nothing", lazy: "1", says: "NO TEST RAN in lab"},
		{name: "missing program", passes: true, says: "SKIPPED lab TestNeedsQEMU: no qemu"},
		{name: "missing program in CI", strict: true, says: "SKIPPED lab TestNeedsQEMU: no qemu"},
		{name: "marked skip in CI", run: "Passes|OnRequest", strict: true, passes: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			goTest := exec.CommandContext(t.Context(), "go", "test", "-json", "-count=1", "-vet=off", "-run="+c.run)
			goTest.Dir, goTest.Env = dir, append(os.Environ(), "LAZY="+c.lazy)
			events, err := goTest.Output()
			if err != nil {
				t.Fatalf("go test: %v\n%s", err, events)
			}
			var out strings.Builder
			err = judge(bytes.NewReader(events), &out, c.strict)
			if said := fmt.Sprint(&out, err); (err == nil) != c.passes || !strings.Contains(said, c.says) {
				t.Errorf("judge says %q, want %q and a pass: %v", said, c.says, c.passes)
			}
		})
	}
}
