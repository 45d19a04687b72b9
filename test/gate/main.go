// Gate runs the suites of `make test-release`, one at a time, and prints a table of their results.
//
// Usage:
//
//	gate [-table] DIRECTORY [SUITE]...
//
// DIRECTORY keeps each result under a hash of what its suite depends on, so the next run continues with the suites that have none. A suite
// that has failed runs again only if it is named, and never counts as passed with the same inputs. A SUITE also names its parts:
// "scenarios" is all three. The exit status is 0 if all suites, or all named ones, have passed.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	r := &run{source: ".", out: os.Stdout, suites: releaseSuites}
	flag.BoolVar(&r.onlyTable, "table", false, "run nothing, and print the results so far")
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "Name the directory of the results, or run: make test-release")
		os.Exit(2)
	}
	r.results = flag.Arg(0)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := r.execute(ctx, flag.Args()[1:])
	stop()
	if err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(1)
	}
}
