package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Each suite notes that it ran. The second one also runs the script bin/second.
const makefile = `first third:
	@echo $@$(RUN) >>bin/ran
second:
	@echo $@ >>bin/ran
	@sh bin/second
`

type clone struct {
	*testing.T
	dir string
}

func newClone(t *testing.T) clone {
	c := clone{t, t.TempDir()}
	if err := os.WriteFile(filepath.Join(c.dir, "Makefile"), []byte(makefile), 0o644); err != nil {
		t.Fatal(err)
	}
	c.shell(`mkdir -p bin test tool one two shared/static; touch bin/second bin/ran test/suites.mk README.md; echo /bin >.gitignore
		echo module example >go.mod; for p in tool one two shared; do echo package $p >$p/$p.go; done
		printf 'package one\nimport _ "example/shared"' >one/one_test.go
		git init -q; git add .
		git -c user.name=test -c user.email=test@localhost -c commit.gpgsign=false commit -qm first`)
	return c
}

func (c clone) shell(script string) string {
	c.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = c.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func (c clone) execute(ctx context.Context, names ...string) (string, error) {
	var out strings.Builder
	r := &run{source: c.dir, results: c.dir + "/bin/results", out: &out, suites: []suite{
		{name: "first", arguments: "first", tested: []string{"./one"}},
		{name: "second", arguments: "second", tested: []string{"./two"}, built: []string{"./tool"}},
		{name: "third", arguments: "third", directories: []string{"scripts"}},
	}}
	err := r.execute(ctx, names)
	return strings.Join(strings.Fields(out.String()), " "), err
}

// expect runs the suites, and checks which have run since the last call.
func (c clone) expect(green bool, ran, text string, names ...string) {
	c.Helper()
	out, err := c.execute(c.Context(), names...)
	got := c.shell("cat bin/ran; : >bin/ran")
	if (err == nil) != green || got != ran || !strings.Contains(out, text) {
		c.Errorf("ran %q with the error %v, want %q, success %v and %q in: %s", got, err, ran, green, text, out)
	}
}

func TestResultsBelongToTheirInputs(t *testing.T) {
	c := newClone(t)
	c.expect(true, "third", "1 passed, 0 failed, 2 not run", "Third,third")
	c.expect(true, "first second", "3 passed")
	for _, step := range []struct{ change, ran string }{
		{"echo more >>README.md; touch shared/manual.md", ""},
		{"echo package shared >shared/shared_test.go", ""},
		{"echo >>one/one_test.go", "first"},
		{"mkdir one/testdata; touch one/testdata/golden.md", "first"},
		{"touch shared/static/embedded.css", "first"},
		{"echo >>tool/tool.go", "second"},
		{"mkdir scripts; touch scripts/new", "third"},
		{"chmod +x scripts/new", "third"},
		{"echo >>Makefile", "first second third"},
		{"git diff --cached --quiet; git checkout -q Makefile", ""},
	} {
		c.shell(step.change)
		c.expect(true, step.ran, "3 passed")
	}
}

func TestFailureIsNeverForgotten(t *testing.T) {
	c := newClone(t)
	c.shell("echo 'echo the reason; exit 1' >bin/second")
	c.expect(false, "first second third", "2 passed, 1 failed")
	c.shell(": >bin/second")
	c.expect(false, "", "the reason")
	c.expect(false, "second", "second "+retried, "second")
	c.expect(false, "", "2 passed, 1 failed")
}

func TestInterruptedRunContinues(t *testing.T) {
	c := newClone(t)
	c.shell("mkfifo bin/started bin/never; echo 'echo >bin/started; cat bin/never' >bin/second")
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := c.execute(ctx)
		ended <- err
	}()
	c.shell("cat bin/started")
	c.expect(false, "first second", "1 passed, 0 failed, 2 not run") // a second run at the same time starts nothing
	interrupt()
	if err := <-ended; !errors.Is(err, errInterrupted) {
		t.Errorf("got %v, want an interruption", err)
	}
	c.shell(": >bin/second")
	c.expect(true, "second third", "3 passed")
}

func TestChangeDuringASuiteVoidsIt(t *testing.T) {
	c := newClone(t)
	c.shell("echo touch two/new >bin/second")
	c.expect(false, "first second", "second not run")
}

func TestUnknownSuiteRunsNothing(t *testing.T) {
	newClone(t).expect(false, "", "", "first", "sec")
}

func TestVariablesDoNotNarrowASuite(t *testing.T) {
	t.Setenv("RUN", "-narrowed")
	t.Setenv("MAKEFLAGS", "-- RUN=-narrowed")
	newClone(t).expect(true, "first second third", "3 passed")
}

func TestSuitesExist(t *testing.T) {
	text, err := os.ReadFile("../suites.mk")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range releaseSuites {
		_, rule, found := strings.Cut(string(text), "\n"+strings.Fields(s.arguments)[0]+":")
		if !found {
			t.Errorf("test/suites.mk has no target for %s", s.name)
		}
		rule, _, _ = strings.Cut(rule, "\n\n")
		for _, tested := range regexp.MustCompile(` (\./\S+)`).FindAllStringSubmatch(rule, -1) {
			if !slices.Contains(s.tested, tested[1]) {
				t.Errorf("the suite %s tests %s, but a change there would not void its result", s.name, tested[1])
			}
		}
	}
}

// A test that declares a suite outside the gate, or that the suite's search misses, would never run.
func TestDeclaredTestsAreInTheGate(t *testing.T) {
	found, err := output(t.Context(), "../..", nil, "git", "grep", "--untracked", "-pE", `skip\.UnlessSuite\(`, "--", "*.go")
	if err != nil {
		t.Fatal(err)
	}
	declarations := regexp.MustCompile(`(?m)^(\S+)/\w+_test\.go=func Test.*\n.*\(t, "([a-z0-9-]+)"\)$`).FindAllStringSubmatch(found, -1)
	if calls := strings.Count(found, "UnlessSuite("); len(declarations) != calls {
		t.Errorf("%d of %d calls are in a test's own function and have a literal name:\n%s", len(declarations), calls, found)
	}
	for _, d := range declarations {
		dir, name := "./"+d[1], d[2]
		if !slices.ContainsFunc(releaseSuites, func(s suite) bool { return s.name == name && slices.Contains(s.tested, dir) }) {
			t.Errorf("a test in %s declares the suite %s; add the package to that suite in releaseSuites", dir, name)
		}
	}
}
