package stage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/test/kit/wait"
	"quorate/test/lab"
	"quorate/test/lab/box"
)

const (
	// Machine is the name of the stage's VM.
	Machine = "sql"
	// Settle is the time within which the cluster must recover from a fault.
	Settle = 60 * time.Second
	// Cluster is the cluster's name.
	Cluster = "ws08r2-cl01"
	// Address is the cluster's IP address.
	Address = lab.ClusterAddress
)

// Stage is a lab together with the test's observations of it.
type Stage struct {
	t     *testing.T
	Lab   *lab.Lab
	dir   string
	began time.Time
	// programs is the directory of the programs with which the nodes were installed.
	programs string
	*watched
}

// watched holds the VM's console output from every node.
type watched struct {
	mu       sync.Mutex
	consoles []string // files, one for each period in which a node had power
	watching map[string]context.CancelFunc
	followed string // the VM whose console is watched; empty: Machine
	// volume has the VM's directory; empty: Volume1.
	volume string
	guests []*guestOutput
	wg     sync.WaitGroup
	closed sync.Once
}

// Raise starts a lab, which is taken down when the test ends.
func Raise(t *testing.T, nodes int) *Stage {
	t.Helper()
	return RaiseWith(t, nodes, bin)
}

// RaiseWith is like Raise, with the programs in the given directory.
func RaiseWith(t *testing.T, nodes int, bin string) *Stage {
	t.Helper()
	return raise(t, lab.Options{Nodes: nodes, Bin: bin})
}

// RaiseWithTwoPaths is Raise with two storage networks, and a portal of the SAN on each.
func RaiseWithTwoPaths(t *testing.T, nodes int) *Stage {
	t.Helper()
	return raise(t, lab.Options{Nodes: nodes, Bin: bin, TwoPaths: true})
}

// RaiseWithLargeBlocks is Raise with LUNs whose logical blocks have 4,096 bytes.
func RaiseWithLargeBlocks(t *testing.T, nodes int) *Stage {
	t.Helper()
	return raise(t, lab.Options{Nodes: nodes, Bin: bin, BlockSize: 4096})
}

func raise(t *testing.T, o lab.Options) *Stage {
	t.Helper()
	dir, err := os.MkdirTemp("/var/tmp", "ql")
	if err != nil {
		t.Fatal(err)
	}
	o.Name, o.Dir = filepath.Base(dir), filepath.Join(dir, "lab")
	l, err := lab.Up(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	s := &Stage{t: t, Lab: l, dir: dir, began: time.Now(), programs: o.Bin, watched: &watched{watching: map[string]context.CancelFunc{}}}
	t.Cleanup(s.Close)
	for _, n := range l.Nodes() {
		s.watch(n)
		s.Answers(n)
	}
	s.Tell("%d nodes and a SAN are up", o.Nodes)
	return s
}

// Close takes the lab down before the end of the test, and logs the nodes' last lines if the test has failed.
func (s *Stage) Close() {
	s.closed.Do(func() {
		if s.t.Failed() {
			s.dump()
		}
		for _, stop := range s.watching {
			stop()
		}
		if err := s.Lab.Down(); err != nil {
			s.t.Errorf("take the lab down: %v", err)
		}
		s.wg.Wait()
		_ = os.RemoveAll(s.dir)
	})
}

// In returns a copy of the stage for a subtest.
func (s *Stage) In(t *testing.T) *Stage {
	c := *s
	c.t = t
	return &c
}

// Tell logs a progress line with the time since the lab started.
func (s *Stage) Tell(format string, a ...any) {
	s.t.Helper()
	s.t.Logf("%7.1f s  %s", time.Since(s.began).Seconds(), fmt.Sprintf(format, a...))
}

// Fatalf fails and stops the test.
func (s *Stage) Fatalf(format string, a ...any) {
	s.t.Helper()
	s.t.Fatalf(format, a...)
}

// Skip skips a test that cannot run on this host.
func (s *Stage) Skip(why string) {
	s.t.Helper()
	s.t.Skip(why)
}

// Check fails the test if a lab operation returned an error.
func (s *Stage) Check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// Other is the other node of two.
func (s *Stage) Other(node string) string {
	for _, n := range s.Lab.Nodes() {
		if n != node {
			return n
		}
	}
	return ""
}

// Answers waits until clusterd on a node responds.
func (s *Stage) Answers(node string) {
	s.t.Helper()
	s.Eventually(node+" answers", func() error {
		out, errs, code := s.Ctl(node, "version", "-o", "json")
		var v struct{ Clusterd string }
		if code != 0 || json.Unmarshal([]byte(out), &v) != nil || v.Clusterd == "" {
			return fmt.Errorf("exit status %d: %s%s", code, out, errs)
		}
		return nil
	})
}

// dump logs the daemons' output, for debugging.
func (s *Stage) dump() {
	for _, n := range s.Lab.Nodes() {
		for _, daemon := range []string{"noded", "clusterd", "init"} {
			var b bytes.Buffer
			if s.Lab.Logs(n, &b, daemon) == nil && b.Len() > 0 {
				lines := strings.Split(b.String(), "\n")
				s.t.Logf("%s on %s, the last lines:\n%s", daemon, n, strings.Join(lines[max(0, len(lines)-60):], "\n"))
			}
		}
	}
}

// longest is the timeout for one command. Migrating twenty VMs off a node with busy CPUs takes three minutes.
const longest = 6 * time.Minute

// Ctl runs clusterctl on a node and returns its output and exit status.
func (s *Stage) Ctl(node string, args ...string) (stdout, stderr string, code int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), longest)
	defer cancel()
	var out, errs bytes.Buffer
	code, err := s.Lab.Exec(ctx, node, append([]string{s.Lab.Program(node, "clusterctl")}, args...), box.Stdio{Out: &out, Err: &errs})
	if err != nil {
		s.t.Fatalf("%s: clusterctl %v: %v", node, args, err)
	}
	return out.String(), errs.String(), code
}

// Must is like Ctl, but fails the test if the command fails.
func (s *Stage) Must(node string, args ...string) string {
	s.t.Helper()
	out, errs, code := s.Ctl(node, args...)
	if code != 0 {
		s.t.Fatalf("%s: clusterctl %s: exit status %d\n%s%s", node, strings.Join(args, " "), code, out, errs)
	}
	return out
}

// AfterBoot is Eventually for a condition that needs the boot of a guest, which is emulated and takes longer on a busy host.
func (s *Stage) AfterBoot(what string, ok func() error) {
	s.t.Helper()
	s.within(5*Settle, what, ok)
}

// Eventually polls a condition for at most Settle.
func (s *Stage) Eventually(what string, ok func() error) {
	s.t.Helper()
	s.within(Settle, what, ok)
}

func (s *Stage) within(d time.Duration, what string, ok func() error) {
	s.t.Helper()
	if err := wait.PollSparingly(context.Background(), d, ok); err != nil {
		s.t.Fatalf("waiting until %s: %v", what, err)
	}
}
