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
	c.shell(`mkdir bin; touch bin/second bin/ran; echo /bin >.gitignore; git init -q; git add .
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
	r := &run{source: c.dir, results: c.dir + "/bin/results", out: &out, suitesOf: func(string) []suite {
		return []suite{{"first", "first"}, {"second", "second"}, {"third", "third"}}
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

func TestResultsBelongToTheirTree(t *testing.T) {
	c := newClone(t)
	c.expect(true, "third", "1 passed, 0 failed, 2 not run", "Third,third")
	c.expect(true, "first second", c.shell("git rev-parse 'HEAD^{tree}'"))
	c.expect(true, "", "3 passed")
	for _, change := range []string{"echo >>Makefile", "touch new", "chmod +x new"} {
		c.shell(change)
		c.expect(true, "first second third", "3 passed")
	}
	c.shell("git diff --cached --quiet; git checkout -q Makefile; rm new")
	c.expect(true, "", "3 passed")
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
	c.shell("echo touch new >bin/second")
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

func TestSuitesAreThoseOfTheMakefile(t *testing.T) {
	text, err := os.ReadFile("../../Makefile")
	if err != nil {
		t.Fatal(err)
	}
	targets := []string{"test-all", "test-results", "test-deps"}
	for _, s := range suitesOf("") {
		target := strings.Fields(s.arguments)[0]
		targets = append(targets, target)
		if !strings.Contains(string(text), "\n"+target+":") {
			t.Errorf("the Makefile has no target %s", target)
		}
	}
	for _, match := range regexp.MustCompile(`(?m)^((?:test|soak|sim)-[a-z-]+):`).FindAllStringSubmatch(string(text), -1) {
		if !slices.Contains(targets, match[1]) {
			t.Errorf("`make test-all` leaves out %s; add it to suites.go", match[1])
		}
	}
}
