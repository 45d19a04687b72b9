package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"quorate/test/kit/skip"
)

// maxStalls is the number of separate failures above which load is no plausible cause, so that no test is retried.
const maxStalls = 3

type runner struct {
	dir      string // of the module; empty for the working directory
	out, log io.Writer
	verbose  bool
	strict   bool
	retry    *regexp.Regexp // nil: no test is retried
	slowest  int

	results results
	retried []testID
	stalls  int // that the retried tests are put down to
	// runs has the results of each call of `go test`, also those that a retry has replaced.
	runs []results
}

func (r *runner) run(ctx context.Context, groups []group) error {
	began := time.Now()
	r.out, r.log = &lockedWriter{w: r.out}, &lockedWriter{w: r.log}
	declared := map[string][]string{}
	packages := make([][]string, len(groups))
	for i, g := range groups {
		matching, err := declaredTests(ctx, r.dir, g.patterns)
		if err != nil {
			return err
		}
		for _, p := range matching {
			if selects, _ := g.selection(); selects {
				p.tests = nil
			}
			if _, taken := declared[p.path]; !taken {
				declared[p.path], packages[i] = p.tests, append(packages[i], p.path)
			}
		}
		if len(packages[i]) == 0 {
			return fmt.Errorf("%s matches no further package with tests", strings.Join(g.patterns, " "))
		}
	}
	if err := r.runGroups(ctx, groups, packages); err != nil {
		r.reportInterruption()
		return err
	}
	problems := r.problems(declared)
	for i, g := range groups {
		if selects, subtests := g.selection(); selects && !r.results.anyEnded(packages[i], subtests) {
			problems = append(problems, "NO TEST RAN "+strings.Join(slices.Concat(g.patterns, g.flags), " "))
		}
	}
	r.summarize(time.Since(began), problems)
	if len(problems) > 0 {
		return fmt.Errorf("%d tests or packages did not pass", len(problems))
	}
	return nil
}

// reportInterruption names the tests that were running, so that a hang can be told from a slow machine.
func (r *runner) reportInterruption() {
	for _, id := range r.results.sortedIDs() {
		if res := r.results[id]; res.action == "" && !res.resumed.IsZero() && id == id.topLevel() {
			fmt.Fprintf(r.out, "INTERRUPTED %s after %v\n", id, time.Since(res.resumed).Round(time.Second))
		}
	}
}

// runGroups runs each group on its packages, and collects the results.
func (r *runner) runGroups(ctx context.Context, groups []group, packages [][]string) error {
	r.results = results{}
	inBackground, errs := make([]results, len(groups)), make([]error, len(groups))
	var background sync.WaitGroup
	for i, g := range groups {
		args := slices.Concat(packages[i], g.flags) // the tests' own flags must follow the packages (`go help testflag`)
		if g.background {
			background.Go(func() { inBackground[i], errs[i] = r.goTest(ctx, args, startInBackground) })
			continue
		}
		rs, err := r.goTest(ctx, args, (*exec.Cmd).Start)
		maps.Copy(r.results, rs)
		r.runs = append(r.runs, rs)
		errs[i] = err
		if err == nil {
			errs[i] = r.retryFailures(ctx, g, rs)
		}
	}
	background.Wait()
	for _, rs := range inBackground {
		maps.Copy(r.results, rs)
	}
	r.runs = append(r.runs, inBackground...)
	return errors.Join(errs...)
}

// retryFailures runs each failed top-level test again with all of its subtests. To repeat only the failed subtest
// would hide later ones that its failure kept from running.
func (r *runner) retryFailures(ctx context.Context, g group, first results) error {
	var failures []testID
	for _, id := range first.sortedIDs() {
		if r.retry != nil && r.retry.MatchString(id.pkg) && id.test != "" && id == id.topLevel() && first[id].action == failed {
			failures = append(failures, id)
		}
	}
	stalls := first.stallsOf(failures)
	if r.stalls+stalls > maxStalls {
		return nil
	}
	r.stalls += stalls
	for _, id := range failures {
		fmt.Fprintln(r.out, "retrying", id)
		args := slices.Concat([]string{id.pkg}, g.flags, []string{"-count=1", "-run=^" + id.test + "$"})
		second, err := r.goTest(ctx, args, (*exec.Cmd).Start)
		if err != nil {
			return err
		}
		r.retried = append(r.retried, id)
		r.runs = append(r.runs, second)
		// Only a pass replaces a failure: a subtest that is skipped or missing the second time has still failed.
		for sub, res := range second {
			if earlier := r.results[sub]; earlier == nil || earlier.action != failed || res.action == passed {
				r.results[sub] = res
			}
		}
	}
	return nil
}

// problems returns one line for each reason why the run fails.
func (r *runner) problems(declared map[string][]string) (lines []string) {
	for _, id := range r.results.sortedIDs() {
		switch res := r.results[id]; {
		case res.action == "":
			fmt.Fprint(r.out, strings.Join(res.output, "")) // it has the stack traces of a timeout
			lines = append(lines, "DID NOT FINISH "+id.String())
		case res.action == failed:
			lines = append(lines, "FAILED "+id.String())
		case r.strict && unmarkedSkip(res):
			lines = append(lines, fmt.Sprintf("SKIPPED %s: %s", id, skipReason(res)))
		}
	}
	for _, pkg := range slices.Sorted(maps.Keys(declared)) {
		for _, test := range declared[pkg] {
			if id := (testID{pkg, test}); r.results[id] == nil {
				lines = append(lines, "DID NOT RUN "+id.String())
			}
		}
	}
	return lines
}

func unmarkedSkip(res *result) bool { return res.action == skipped && !skip.IsMarked(skipReason(res)) }

// skipReason returns the last message that a skipped test logged.
func skipReason(res *result) string {
	for _, line := range slices.Backward(res.output) {
		if _, message, found := strings.Cut(line, ".go:"); found {
			_, message, _ = strings.Cut(message, ": ")
			return strings.TrimSpace(message)
		}
	}
	return ""
}

func (r *runner) summarize(took time.Duration, problems []string) {
	count := map[string]int{}
	var topLevel []testID
	for _, id := range r.results.sortedIDs() {
		if id.test == "" {
			continue
		}
		count[r.results[id].action]++
		if id == id.topLevel() {
			topLevel = append(topLevel, id)
		}
		if !r.strict && unmarkedSkip(r.results[id]) {
			fmt.Fprintf(r.out, "skipped %s: %s\n", id, skipReason(r.results[id]))
		}
	}
	slices.SortStableFunc(topLevel, func(a, b testID) int { return cmp.Compare(r.results[b].seconds, r.results[a].seconds) })
	for _, id := range topLevel[:min(r.slowest, len(topLevel))] {
		fmt.Fprintf(r.out, "%6.1f s  %s\n", r.results[id].seconds, id)
	}
	for _, rs := range r.runs {
		rs.recapFailures(r.out)
	}
	fmt.Fprintf(r.out, "\n%d passed, %d failed, %d skipped, %d retried, in %v\n",
		count[passed], count[failed], count[skipped], len(r.retried), took.Round(time.Second))
	for _, line := range problems {
		fmt.Fprintln(r.out, line)
	}
	for _, id := range r.retried {
		fmt.Fprintln(r.out, "NEEDED A RETRY", id)
	}
}
