package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"quorate/test/lab/box"
)

// cleanupTime is how long an interrupted suite may take to end.
const cleanupTime = 30 * time.Second

var errInterrupted = errors.New("the run was interrupted; `make test-release` continues it")

type run struct {
	source    string // the directory of the Makefile
	results   string
	onlyTable bool
	out       io.Writer
	suites    []suite
}

func (r *run) execute(ctx context.Context, names []string) error {
	suites, err := withKeys(ctx, r.source, r.suites...)
	if err != nil {
		return err
	}
	wanted, err := selectSuites(suites, names)
	if err != nil {
		return err
	}
	repeatFailed := len(wanted) > 0
	if len(wanted) == 0 {
		wanted = suites
	}
	var stopped error
	if !r.onlyTable {
		stopped = r.runSuites(ctx, wanted, repeatFailed)
	}
	rs, err := loadResults(r.results)
	if err != nil {
		return err
	}
	fmt.Fprintln(r.out)
	if err := errors.Join(stopped, rs.writeTable(r.out, suites)); err != nil {
		return err
	}
	if slices.ContainsFunc(wanted, func(s suite) bool { return rs.outcome(s) != passed }) {
		return errors.New("not every suite has passed")
	}
	return nil
}

func (r *run) runSuites(ctx context.Context, suites []suite, repeatFailed bool) error {
	if err := os.MkdirAll(r.results, 0o755); err != nil {
		return err
	}
	lock, err := os.Open(r.results)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("cannot lock %s (%w); wait for the other run, or interrupt it", r.results, err)
	}
	rs, err := loadResults(r.results)
	if err != nil {
		return err
	}
	for _, s := range suites {
		if outcome := rs.outcome(s); outcome == passed || outcome != notRun && !repeatFailed {
			continue
		}
		result, err := r.attempt(ctx, s, len(rs[s.key])+1)
		if ctx.Err() != nil {
			return errInterrupted
		}
		if err != nil {
			return err
		}
		rs[s.key] = append(rs[s.key], result)
		if err := rs.save(r.results); err != nil {
			return err
		}
		fmt.Fprintf(r.out, "%s %s after %.1f minutes\n", s.name, rs.outcome(s), result.Minutes)
	}
	return nil
}

// attempt runs a suite. An error means that the attempt says nothing about the source.
func (r *run) attempt(ctx context.Context, s suite, number int) (attempt, error) {
	var makefile []byte
	for _, name := range makefiles {
		text, err := os.ReadFile(filepath.Join(r.source, name))
		if err != nil {
			return attempt{}, err
		}
		makefile = append(makefile, text...)
	}
	log, err := os.Create(filepath.Join(r.results, fmt.Sprintf("%s.%d.log", s.key, number)))
	if err != nil {
		return attempt{}, err
	}
	defer log.Close()
	fmt.Fprintf(r.out, "%s: make %s, with its output in %s\n", s.name, s.arguments, log.Name())
	cmd := exec.CommandContext(ctx, "make", strings.Fields(s.arguments)...)
	cmd.Dir = r.source
	cmd.Env = environment(os.Environ(), makefile)
	cmd.Stdout, cmd.Stderr = log, log
	// In its own process group, the suite gets a signal only after this program has noted the interruption.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// A lab outlives the test that started it, and its load could fail the suites of the continued run.
	var boxes []box.Box
	cmd.Cancel = func() error {
		found, err := box.StartedBy(cmd.Process.Pid)
		r.warnOfLab(err)
		boxes = found
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM)
	}
	cmd.WaitDelay = cleanupTime
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return attempt{}, err
	}
	err = cmd.Wait()
	for _, b := range boxes {
		r.warnOfLab(b.Kill())
	}
	result := attempt{Passed: err == nil, Minutes: time.Since(began).Minutes(), Log: log.Name()}
	now, err := withKeys(ctx, r.source, s)
	if err == nil && now[0].key != s.key {
		err = fmt.Errorf("the source changed while %s ran, so it has no result; see `git status` and %s", s.name, log.Name())
	}
	return result, err
}

func (r *run) warnOfLab(err error) {
	if err != nil {
		fmt.Fprintf(r.out, "A lab of the interrupted suite may still run: %v\n", err)
	}
}

// environment leaves out the variables that could narrow a suite, such as RUN. CI makes a test fail if it lacks a program or privilege.
func environment(inherited []string, makefile []byte) []string {
	env := []string{"CI=1"}
	for _, entry := range inherited {
		name, _, _ := strings.Cut(entry, "=")
		namesProgram := name == "GO" || name == "PROMETHEUS"
		isOption := bytes.Contains(makefile, []byte("$("+name+")")) && !namesProgram
		if !isOption && name != "CI" && !strings.HasPrefix(name, "MAKE") && !strings.HasPrefix(name, "QUORATE_") {
			env = append(env, entry)
		}
	}
	return env
}
