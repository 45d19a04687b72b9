// Runner runs `go test` for the suites of the Makefile, and fails unless every test has run.
//
// Usage:
//
//	runner [-v] [-strict] [-retry PATTERN] [-slowest N] [-log FILE] -- GROUP [+ GROUP]...
//
// A GROUP is the flags of `go test`, each written as one word (-p=1), and its packages. Groups run one after another.
// A package that matches an earlier group is left out of later ones. A group with the flag -background runs beside the
// groups after it, on the CPU time that they leave idle. Its tests must not depend on time, and are never retried.
// A group with -run or -skip need not run every test, but one that it selects must pass.
//
// The run fails if a test fails, does not finish or never starts. With -strict it also fails if a test is skipped for
// a reason that package skip has not marked. A failed test is retried once, as a whole, if its package matches -retry:
// a lab can stall on a machine that others load. The last lines name each test that needed a retry.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
)

func main() {
	r := &runner{out: os.Stdout, log: io.Discard}
	flag.BoolVar(&r.verbose, "v", false, "print the output of all tests as it comes")
	flag.BoolVar(&r.strict, "strict", false, "fail if a test is skipped for a missing program or privilege")
	flag.IntVar(&r.slowest, "slowest", 0, "list this many of the slowest tests")
	flag.Func("retry", "regular expression for the packages whose failed tests are retried once", func(s string) (err error) {
		r.retry, err = regexp.Compile(s)
		return err
	})
	flag.Func("log", "file for the events of `go test -json`", func(s string) (err error) {
		r.log, err = os.Create(s)
		return err
	})
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := r.run(ctx, parseGroups(flag.Args()))
	stop()
	if err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(1)
	}
}

// group is one call of `go test`.
type group struct {
	flags, patterns []string
	background      bool
}

// selection reports whether the group selects tests, and whether its -run also selects subtests.
func (g group) selection() (tests, subtests bool) {
	for _, f := range g.flags {
		name, pattern, _ := strings.Cut(f, "=")
		tests = tests || name == "-run" || name == "-skip"
		subtests = subtests || name == "-run" && strings.Contains(pattern, "/")
	}
	return tests, subtests
}

func parseGroups(args []string) []group {
	groups := make([]group, 1)
	for _, arg := range args {
		last := &groups[len(groups)-1]
		switch {
		case arg == "+":
			groups = append(groups, group{})
		case arg == "-background":
			last.background = true
		case strings.HasPrefix(arg, "-"):
			last.flags = append(last.flags, arg)
		default:
			last.patterns = append(last.patterns, arg)
		}
	}
	return groups
}
