package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Actions of an event that end a test or a package (`go doc cmd/test2json`).
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// testID names a test or a subtest. With an empty test it names the package itself.
type testID struct{ pkg, test string }

func (id testID) String() string { return strings.TrimSpace(id.pkg + " " + id.test) }

func (id testID) topLevel() testID {
	id.test, _, _ = strings.Cut(id.test, "/")
	return id
}

type result struct {
	// action is empty if the test did not finish.
	action  string
	seconds float64
	output  []string
	// resumed is when the test began to run. It is zero while a parallel test waits for its turn.
	resumed time.Time
	ended   time.Time
}

type results map[testID]*result

func (rs results) sortedIDs() []testID {
	return slices.SortedFunc(maps.Keys(rs), func(a, b testID) int { return cmp.Compare(a.String(), b.String()) })
}

// anyEnded reports whether a test, or a subtest, of the packages has passed or failed.
func (rs results) anyEnded(packages []string, subtest bool) bool {
	return slices.ContainsFunc(rs.sortedIDs(), func(id testID) bool {
		counts := slices.Contains(packages, id.pkg) && id.test != "" && (!subtest || id != id.topLevel())
		return counts && (rs[id].action == passed || rs[id].action == failed)
	})
}

// stallsOf returns the fewest moments at which the machine must have stalled to explain the failures. One stall fails all tests that run
// at that time.
func (rs results) stallsOf(failures []testID) (stalls int) {
	var last time.Time
	for _, id := range slices.SortedFunc(slices.Values(failures), func(a, b testID) int { return rs[a].ended.Compare(rs[b].ended) }) {
		if stalls == 0 || rs[id].resumed.After(last) {
			stalls++
			last = rs[id].ended
		}
	}
	return stalls
}

// goTest runs `go test`, prints one line for each package and the output of each failure, and returns the results.
func (r *runner) goTest(ctx context.Context, args []string, start func(*exec.Cmd) error) (results, error) {
	cmd := exec.CommandContext(ctx, "go", append([]string{"test", "-json"}, args...)...)
	cmd.Dir, cmd.Stderr = r.dir, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := start(cmd); err != nil {
		return nil, err
	}
	rs := results{}
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		fmt.Fprintf(r.log, "%s\n", lines.Bytes())
		r.record(rs, lines.Bytes())
	}
	_, _ = io.Copy(io.Discard, stdout) // after an error of the scanner, go test must not block on its output
	err = cmd.Wait()
	if slices.ContainsFunc(rs.sortedIDs(), func(id testID) bool { return rs[id].action == failed }) {
		err = nil // the results explain the exit status
	}
	return rs, errors.Join(err, lines.Err(), ctx.Err())
}

func (r *runner) record(rs results, line []byte) {
	var e struct {
		Action, Package, Test, Output string
		Elapsed                       float64
	}
	if err := json.Unmarshal(line, &e); err != nil {
		fmt.Fprintf(r.out, "%s\n", line)
		return
	}
	if e.Package == "" { // output of the compiler
		fmt.Fprint(r.out, e.Output)
		return
	}
	id := testID{e.Package, e.Test}
	if rs[id] == nil {
		rs[id] = &result{}
	}
	res := rs[id]
	switch e.Action {
	case "output":
		if r.verbose {
			fmt.Fprint(r.out, e.Output)
		}
		if !strings.HasPrefix(e.Output, "=== ") && e.Output != "PASS\n" {
			res.output = append(res.output, e.Output)
		}
	case "run", "cont":
		res.resumed = time.Now()
	case "pause":
		res.resumed = time.Time{}
	case passed, failed, skipped:
		res.action, res.seconds = e.Action, e.Elapsed
		res.ended = time.Now()
		if !r.verbose && (e.Action == failed || id.test == "") {
			fmt.Fprint(r.out, strings.Join(res.output, ""))
		}
	}
}
