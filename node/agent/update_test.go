package agent

import (
	"errors"
	"path/filepath"
	"testing"
	"time"
)

// TestCommandOfAnUpdateIsFoundAgain checks that a command's status can be read from its directory alone, as
// after a restart of clusterd.
func TestCommandOfAnUpdateIsFoundAgain(t *testing.T) {
	for name, c := range map[string]struct {
		command, output string
		exit            int32
		limit           time.Duration
		err             error
	}{
		"done":            {command: "echo one; echo two >&2", output: "one\ntwo\n", limit: time.Minute},
		"fails":           {command: "echo no space; exit 7", output: "no space\n", exit: 7, limit: time.Minute},
		"is wrong":        {command: "if", exit: 2, limit: time.Minute},
		"leaves a daemon": {command: "sleep 10 >/dev/null 2>&1 & pwd", output: "/\n", limit: time.Minute},
		"takes too long":  {command: "echo begun; sleep 60", output: "begun\n", limit: time.Second, err: ErrTooLong},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "1-1")
			if err := startCommand(dir, c.command); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if err := waitCommand(t.Context(), dir, c.limit); !errors.Is(err, c.err) {
				t.Fatalf("waiting for it ends with %v, want %v", err, c.err)
			}
			if name == "leaves a daemon" && time.Since(began) > 8*time.Second {
				t.Error("the call waited for the daemon that the command left behind")
			}
			if exit, err := exitStatus(dir); c.err == nil && (err != nil || exit != c.exit) {
				t.Errorf("the exit status is %d (%v), want %d", exit, err, c.exit)
			}
			if got := fileTail(filepath.Join(dir, commandOutput), 100); c.output != "" && got != c.output {
				t.Errorf("the output is %q, want %q", got, c.output)
			}
		})
	}
	if runs, _, err := commandRuns(filepath.Join(t.TempDir(), "none")); runs || err != nil {
		t.Errorf("commandRuns of a command that never started = %v, %v, want false, nil", runs, err)
	}
}

func TestClockDoesNotKillAnUpdate(t *testing.T) {
	dir := t.TempDir()
	if err := startCommand(dir, "true"); err != nil {
		t.Fatal(err)
	}
	if age := commandAge(dir, time.Now().AddDate(-7, 0, 0)); age < 0 || age > time.Hour {
		t.Errorf("after the clock was set seven years ahead, the command's age is %v, want moments", age)
	}
	if err := waitCommand(t.Context(), dir, time.Hour); err != nil {
		t.Error(err)
	}
}
