package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"quorate/host/files/durable"
)

const (
	passed  = "passed"
	failed  = "failed"
	retried = "passed only on a retry"
	notRun  = "not run"
)

// attempt is a run of a suite that was not interrupted.
type attempt struct {
	Passed  bool    `json:"passed"`
	Minutes float64 `json:"minutes"`
	Log     string  `json:"log"`
}

// results has the attempts of each suite, by its key.
type results map[string][]attempt

func resultsFile(dir string) string { return filepath.Join(dir, "results.json") }

func loadResults(dir string) (results, error) {
	data, err := os.ReadFile(resultsFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return results{}, nil
	}
	if err != nil {
		return nil, err
	}
	var rs results
	if err := json.Unmarshal(data, &rs); err != nil || rs == nil {
		return nil, fmt.Errorf("%s is damaged; remove it to begin again", resultsFile(dir))
	}
	return rs, nil
}

func (rs results) save(dir string) error {
	data, err := json.MarshalIndent(rs, "", "  ")
	if err != nil {
		return err
	}
	return durable.Write(resultsFile(dir), data, 0o644)
}

func (rs results) outcome(s suite) string {
	switch attempts := rs[s.key]; {
	case len(attempts) == 0:
		return notRun
	case attempts[0].Passed:
		return passed
	case attempts[len(attempts)-1].Passed:
		return retried
	}
	return failed
}

// writeTable writes a row for each suite, and the end of the log of each first failure.
func (rs results) writeTable(w io.Writer, suites []suite) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "suite\tresult\tminutes")
	count := map[string]int{}
	var total float64
	var reasons strings.Builder
	for _, s := range suites {
		outcome := rs.outcome(s)
		count[outcome]++
		if outcome == notRun {
			fmt.Fprintf(table, "%s\t%s\t-\n", s.name, outcome)
			continue
		}
		first := rs[s.key][0]
		total += first.Minutes
		fmt.Fprintf(table, "%s\t%s\t%.1f\n", s.name, outcome, first.Minutes)
		if !first.Passed {
			fmt.Fprintf(&reasons, "\n%s, the end of %s:\n    %s\n", s.name, first.Log, strings.Join(lastLines(first.Log), "\n    "))
		}
	}
	if err := table.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "%s\n%d passed, %d failed, %d not run, in %.0f minutes\n",
		&reasons, count[passed], count[failed]+count[retried], count[notRun], total)
	return err
}

func lastLines(path string) []string {
	const wanted = 8
	text, err := os.ReadFile(path)
	if err != nil {
		return []string{err.Error()}
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return lines[max(0, len(lines)-wanted):]
}
