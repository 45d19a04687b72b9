// Results fails a run of `go test` that has passed without testing what it should. gotestsum calls it after each run, and names the
// file of the run's events in GOTESTSUM_JSONFILE (its README, "Post Run Command").
//
// A run fails if it selected no test, or if a package's TestMain ran none. If CI is set, it also fails if a test was skipped for a missing
// program or privilege. Otherwise such a test is only named.
package main

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"quorate/test/kit/skip"
)

func main() {
	events, err := os.Open(os.Getenv("GOTESTSUM_JSONFILE"))
	if err == nil {
		err = judge(events, os.Stdout, os.Getenv("CI") != "")
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

// event is a line of `go test -json` (`go doc cmd/test2json`). Without a Test it is about the package.
type event struct{ Action, Package, Test, Output string }

// packageRun is what the events have said about a package so far.
type packageRun struct {
	hasStarted, hasEnded bool // one of its tests
	// selectsNothing is true if no test matches the flags. A test whose subtests all do not match still passes.
	selectsNothing bool
	// lastMessages has the last message of each test, which is the reason if the test is skipped.
	lastMessages map[string]string
}

// judge reads the events of a run, and returns one line for each reason why the run fails.
func judge(events io.Reader, out io.Writer, strict bool) error {
	var faults []error
	packages, tested := map[string]*packageRun{}, false
	for decoder := jsontext.NewDecoder(events); ; {
		var e event
		if err := json.UnmarshalDecode(decoder, &e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		if packages[e.Package] == nil {
			packages[e.Package] = &packageRun{lastMessages: map[string]string{}}
		}
		p := packages[e.Package]
		switch {
		case e.Action == "output" && e.Test == "":
			p.selectsNothing = p.selectsNothing || e.Output == "testing: warning: no tests to run\n"
		case e.Action == "output":
			if _, line, found := strings.Cut(e.Output, ".go:"); found {
				_, message, _ := strings.Cut(line, ": ")
				p.lastMessages[e.Test] = strings.TrimSpace(message)
			}
		case e.Action == "run":
			p.hasStarted = true
		case e.Action == "skip" && e.Test != "" && !skip.IsMarked(p.lastMessages[e.Test]):
			skipped := fmt.Errorf("SKIPPED %s %s: %s", e.Package, e.Test, p.lastMessages[e.Test])
			if strict {
				faults = append(faults, skipped)
			} else {
				fmt.Fprintln(out, skipped)
			}
		case e.Action == "pass" && e.Test != "":
			p.hasEnded = true
		case e.Action == "pass" && !p.hasStarted && !p.selectsNothing:
			faults = append(faults, fmt.Errorf("NO TEST RAN in %s: its TestMain must call m.Run", e.Package))
		case e.Action == "pass":
			tested = tested || p.hasEnded && !p.selectsNothing
		case e.Action == "fail":
			tested = true // gotestsum reports it
		}
	}
	if !tested {
		faults = append(faults, errors.New("NO TEST RAN: the selection matches none, or all were skipped"))
	}
	return errors.Join(faults...)
}
