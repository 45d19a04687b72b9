//quorate:tier test

package pairs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/test/chaos/rig"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/box"
)

// peerNode is the only node of the cluster that gets the replicas.
const peerNode = "s3"

var (
	cluster1 *rig.Rig
	holds    string // the directory of internal/hold
	guests   reports
)

func TestMain(m *testing.M) {
	box.MaybeInit()
	if os.Getenv("QUORATE_PAIRS") == "" {
		os.Exit(m.Run()) // the tests that need the lab skip themselves
	}
	status, err := runOnLab(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		status = 1
	}
	os.Exit(status)
}

func requireLab(t *testing.T) {
	t.Helper()
	if os.Getenv("QUORATE_PAIRS") == "" {
		skip.OnRequest(t, "run `make soak SUITE=pairs` or `make soak SUITE=states`")
	}
}

func runOnLab(m *testing.M) (status int, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	bin, err := os.MkdirTemp("/var/tmp", "pairs")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(bin)
	build := exec.Command("go", "build", "-tags", "holds", "-o", bin+"/", "quorate/cmd/clusterctl", "quorate/cmd/clusterd",
		"quorate/cmd/noded")
	if out, err := build.CombinedOutput(); err != nil {
		return 0, fmt.Errorf("build the programs: %w: %s", err, out)
	}
	holds = filepath.Join(bin, "holds")
	if err := os.Mkdir(holds, 0o755); err != nil {
		return 0, err
	}
	if cluster1, err = rig.Up(ctx, rig.Options{Bin: bin, Standby: true, Ballast: 1 << 20}); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, cluster1.Down()) }()
	if err := cluster1.Ctl(ctx, "s1", "backup", "target", "set", rig.Target, "--at-once", "16").Err(); err != nil {
		return 0, err
	}
	guests.consoles, guests.byVM = cluster1.Consoles(), map[string][]rig.Report{}
	go func() {
		for range time.Tick(50 * time.Millisecond) { // a log may be replaced at the next start
			guests.of("")
		}
	}()
	return m.Run(), nil
}

// reports collects what each guest has printed on its console.
type reports struct {
	mu       sync.Mutex
	consoles *rig.Consoles
	byVM     map[string][]rig.Report
}

// of returns a guest's reports. A renamed VM keeps the part of its name before the hyphen.
func (r *reports) of(name string) []rig.Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := func(name string) string { return strings.Split(name, "-")[0] }
	for _, out := range r.consoles.Poll() {
		r.byVM[first(out.VM)] = append(r.byVM[first(out.VM)], out.Reports...)
	}
	return r.byVM[first(name)]
}

func ctl(t *testing.T, args ...string) rig.Result { return cluster1.Ctl(t.Context(), "s1", args...) }

func must(t *testing.T, args ...string) {
	t.Helper()
	if err := ctl(t, args...).Err(); err != nil {
		t.Fatal(err)
	}
}

// await polls until a condition holds. Most conditions run clusterctl, so it polls at the rate for expensive checks.
func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	check := func() error {
		if holds() {
			return nil
		}
		return errors.New(what)
	}
	if wait.Poll(t.Context(), wait.Limit, check) != nil {
		t.Fatalf("timed out waiting until %s; running tasks:\n%s", what, ctl(t, "task", "list", "--running").Stdout)
	}
}

// command is a clusterctl that runs in the background.
type command struct {
	done   chan struct{}
	result rig.Result
}

func begin(t *testing.T, node string, args []string) *command {
	c := &command{done: make(chan struct{})}
	go func() {
		defer close(c.done)
		c.result = cluster1.Ctl(t.Context(), node, args...)
	}()
	return c
}

func (c *command) ended() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

func (c *command) wait() rig.Result {
	<-c.done
	return c.result
}

// task is an element of `task list`.
type task struct {
	ID                       uint64
	Operation, State, Reason string
}

func openTasks(t *testing.T, vm string) (tasks []task) {
	t.Helper()
	if err := cluster1.Query(t.Context(), "s1", &tasks, "task", "list", vm, "--running"); err != nil {
		t.Fatal(err)
	}
	return tasks
}
