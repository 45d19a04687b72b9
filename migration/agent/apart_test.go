package agent_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

// apartEnv is the environment variable with the configuration of TestAgentApart.
const apartEnv = "QUORATE_AGENT_APART"

// part configures an agent subprocess: it receives on s2 or, if HangsAt names a phase, sends from s1 and
// hangs in that phase.
type part struct {
	Common  common
	HangsAt string
}

// answer is the prefix of a subprocess's result line.
const answer = "the agent says: "

// TestAgentApart is a helper, not a test: it runs an agent in a subprocess that other tests stop and kill.
func TestAgentApart(t *testing.T) {
	given := os.Getenv(apartEnv)
	if given == "" {
		skip.NotApplicable(t, "a part of TestEveryPhase")
	}
	var p part
	if err := json.Unmarshal([]byte(given), &p); err != nil {
		t.Fatal(err)
	}
	l := join(t, p.Common)
	if p.HangsAt == "" {
		settle := l.serve(l.s2)
		fmt.Println(answer + l.s2.addr)
		_, _ = io.Copy(io.Discard, os.Stdin) // until the test closes standard input
		settle()
		for len(l.s2.outcome) > 0 {
			fmt.Printf("%s%v\n", answer, <-l.s2.outcome)
		}
		return
	}
	hang := func() { _ = syscall.Kill(os.Getpid(), syscall.SIGSTOP) }
	r := l.trying(phaseNamed(t, p.HangsAt), func(*agent.SourceConfig) {}, hang, func(s *agent.Source, _ *vm.Machine) agent.Result {
		return s.Run(t.Context())
	})
	fmt.Printf("%s%d %s\n", answer, r.Outcome, r.Reason)
}

// apart is a handle to an agent subprocess.
type apart struct {
	t       testing.TB
	cmd     *exec.Cmd
	in      io.Closer
	answers chan string // one result line each; closed at the end of the output
}

// startApart starts an agent in a separate process, which is stopped at the end of the test.
func (l *lab) startApart(hangsAt string) *apart {
	l.t.Helper()
	c := l.common
	c.Addrs = [2]string{l.s1.addr, l.s2.addr}
	text, err := json.Marshal(part{Common: c, HangsAt: hangsAt})
	if err != nil {
		l.t.Fatal(err)
	}
	a := &apart{t: l.t, cmd: exec.Command(os.Args[0], "-test.run=^TestAgentApart$", "-test.timeout=5m"), answers: make(chan string, 1)}
	a.cmd.Env = append(os.Environ(), apartEnv+"="+string(text))
	a.cmd.Stderr = os.Stderr
	a.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, err := a.cmd.StdoutPipe()
	if err == nil {
		a.in, err = a.cmd.StdinPipe()
	}
	if err := errors.Join(err, a.cmd.Start()); err != nil {
		l.t.Fatal(err)
	}
	go func() {
		defer close(a.answers)
		for s := bufio.NewScanner(out); s.Scan(); {
			if text, ok := strings.CutPrefix(s.Text(), answer); ok {
				a.answers <- text
			} else if !strings.HasPrefix(s.Text(), "PASS") {
				l.log.Warn("an agent apart: " + s.Text())
			}
		}
	}()
	return a
}

func (a *apart) signal(sig syscall.Signal) { _ = a.cmd.Process.Signal(sig) } // the process may have exited

// hangs waits until the process is stopped.
func (a *apart) hangs() {
	a.t.Helper()
	until(a.t, "the agent hangs", func() bool {
		text, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(a.cmd.Process.Pid), "stat"))
		if err != nil {
			a.t.Fatal(err)
		}
		_, state, _ := strings.Cut(string(text), ") ")
		return strings.HasPrefix(state, "T")
	})
}

// end waits for the subprocess to exit, and returns its remaining output: the outcome of each incoming
// migration, if any.
func (a *apart) end(killed bool) (said []string) {
	a.t.Helper()
	_ = a.in.Close()
	for text := range a.answers {
		said = append(said, text)
	}
	if err := a.cmd.Wait(); err != nil && !killed {
		a.t.Errorf("the agent subprocess exited with %v, want success", err)
	}
	return said
}

// sentApart runs a migration from s1 whose agent hangs in a phase and resumes after a while.
func (l *lab) sentApart(phase string) agent.Result {
	l.t.Helper()
	a := l.startApart(phase)
	a.hangs()
	l.hung()
	a.signal(syscall.SIGCONT)
	said, ok := <-a.answers
	a.end(false)
	var r agent.Result
	if _, err := fmt.Sscan(said, &r.Outcome); err != nil || !ok {
		l.t.Fatalf("the agent of s1 printed %q (%v), want an outcome", said, err)
	}
	r.Reason = said
	return r
}

// leftover recovers the process that a dead agent left on a node, as a restarted agent would. No migration
// may be in progress.
func (l *lab) leftover(n *node) {
	l.t.Helper()
	m := l.found(n)
	if m == nil {
		return
	}
	defer m.Close()
	action, err := agent.Recover(l.t.Context(), m, m.Incoming(), func(context.Context) (migration.Owner, error) {
		if l.ownerFor(n) == migration.OwnerSelf {
			return migration.OwnerSelf, nil
		}
		return migration.OwnerElse, nil
	})
	l.t.Logf("the next agent on %s: %v", n.name, action)
	if err != nil {
		l.t.Fatal(err)
	}
}
