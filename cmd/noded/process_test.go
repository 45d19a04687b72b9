package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"

	"quorate/node/noded"
	"quorate/node/noded/holder"
	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
	"quorate/test/kit/wait"
)

// asNoded is the environment variable that makes the test binary run as noded.
const asNoded = "QUORATE_TEST_AS_NODED"

func TestMain(m *testing.M) {
	if os.Getenv(asNoded) != "" {
		os.Exit(run())
	}
	os.Exit(m.Run())
}

// process is a noded with its own directories that belongs to no cluster.
type process struct {
	t         *testing.T
	dir, path string // path is the location of its binary
	cmd       *exec.Cmd

	mu   sync.Mutex
	said bytes.Buffer
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said.Write(b)
}

func (p *process) text() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.said.String()
}

// install writes the given bytes to the path from which noded is started.
func (p *process) install(program []byte) {
	p.t.Helper()
	err := os.WriteFile(p.path+".new", program, 0o755)
	if err == nil {
		err = os.Rename(p.path+".new", p.path)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}

func program(t *testing.T) []byte {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(self)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func start(t *testing.T, more ...string) *process {
	t.Helper()
	p := &process{t: t, dir: t.TempDir()}
	p.path = filepath.Join(p.dir, "noded")
	p.install(program(t))
	p.cmd = exec.Command(p.path, append([]string{
		"--config", config(t, ""), "--state", p.dir + "/state", "--run", p.dir + "/run", "--storage", p.dir + "/storage",
		"--listen", "127.0.0.1:0",
	}, more...)...)
	p.cmd.Env = append(os.Environ(), asNoded+"=1")
	out, in, err := os.Pipe()
	if err == nil {
		p.cmd.Stderr = in
		err = p.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	_ = in.Close()
	read := make(chan struct{})
	go func() { defer close(read); _, _ = io.Copy(p, out) }()
	t.Cleanup(func() {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
		if h, err := holder.Dial(p.dir + "/run"); err == nil {
			_, _ = h.Lease(holder.Lease{}) // without a lease, the holder exits
			_ = h.Close()
		}
		<-read // both processes have closed their end of the pipe
	})
	return p
}

// waitForLog waits until the log contains the text the given number of times.
func (p *process) waitForLog(what string, times int) {
	p.t.Helper()
	if !wait.True(wait.Limit, func() bool { return strings.Count(p.text(), what) >= times }) {
		p.t.Fatalf("noded did not log %q %d times:\n%s", what, times, p.text())
	}
}

func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

func (p *process) ended(code int) {
	p.t.Helper()
	err := p.cmd.Wait()
	var e *exec.ExitError
	if err != nil && !errors.As(err, &e) || p.cmd.ProcessState.ExitCode() != code {
		p.t.Fatalf("noded ended with %v, want exit status %d:\n%s", p.cmd.ProcessState, code, p.text())
	}
}

// TestReplaced checks that on SIGHUP noded re-executes the binary at its path with the same process ID, and
// later exits cleanly. Package node/noded tests the state that survives.
func TestReplaced(t *testing.T) {
	p := start(t)
	p.waitForLog("noded is running", 1)
	p.install(program(t))
	p.signal(syscall.SIGHUP)
	p.waitForLog("noded is running", 2)
	now, err := os.Stat("/proc/" + strconv.Itoa(p.cmd.Process.Pid) + "/exe")
	if err != nil {
		t.Fatal(err)
	}
	if there, err := os.Stat(p.path); err != nil || !os.SameFile(now, there) {
		t.Errorf("noded does not run the new executable (Stat error: %v)", err)
	}
	p.signal(syscall.SIGTERM)
	p.ended(0)
}

// TestReplacedByNothing checks that noded reports a new binary that cannot be run and exits, so that the
// service manager restarts it.
func TestReplacedByNothing(t *testing.T) {
	p := start(t)
	p.waitForLog("noded is running", 1)
	p.install([]byte("no program"))
	p.signal(syscall.SIGHUP)
	p.ended(1)
	p.waitForLog("cannot run", 1)
}

// TestBadOptionsExitStatus checks that the exit status distinguishes a configuration error from a failure.
func TestBadOptionsExitStatus(t *testing.T) {
	p := start(t, "--listen", "127.0.0.1:70000")
	p.ended(2)
	p.waitForLog("70000", 1)
}

// TestProtected checks that each protection is applied, or that noded logs why it is not.
func TestProtected(t *testing.T) {
	p := start(t)
	p.waitForLog("noded is running", 1)
	proc := "/proc/" + strconv.Itoa(p.cmd.Process.Pid)
	b, err := os.ReadFile(proc + "/oom_score_adj")
	if err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(string(b)) != neverKilled {
		p.waitForLog("cannot exempt noded from the kernel's out-of-memory killer", 1)
	}
	p.waitForThreads("nice value", 19, highest)
	status, err := os.ReadFile(proc + "/status")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(status), "VmLck:\t       0 kB") {
		p.waitForLog("cannot lock memory", 1)
	}
}

// status requests noded's status over its socket.
func (p *process) status() *keeperpb.StatusResponse {
	p.t.Helper()
	hc := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(p.dir, "run", noded.SocketName))
	}}}
	defer hc.CloseIdleConnections()
	res, err := keeperpbconnect.NewKeeperServiceClient(hc, "http://noded").Status(p.t.Context(), connect.NewRequest(&keeperpb.StatusRequest{}))
	if err != nil {
		p.t.Fatal(err)
	}
	return res.Msg
}

// TestFileHasItsEffect checks that the configuration file enables real-time scheduling and sets the watchdog.
func TestFileHasItsEffect(t *testing.T) {
	const none = "/dev/no-such-watchdog"
	p := start(t, "--config", config(t, "realtime: true\nwatchdog: "+none+"\nlog-level: debug\n"))
	p.waitForLog("noded is running", 1)
	if w := p.status().Watchdog; w.GetDevice() != none {
		t.Errorf("watchdog = %v, want device %s", w, none)
	}
	p.waitForThreads("scheduling policy", 41, unix.SCHED_RR)
}

// waitForThreads waits until a field of proc_pid_stat(5) has a value in all threads, or noded has logged why not.
func (p *process) waitForThreads(name string, field, want int) {
	p.t.Helper()
	const afterName = 3 // the number of the first field after the name
	var got []string
	if !wait.True(wait.Limit, func() bool {
		got = nil
		tasks, _ := filepath.Glob("/proc/" + strconv.Itoa(p.cmd.Process.Pid) + "/task/*/stat")
		for _, task := range tasks {
			if b, err := os.ReadFile(task); err == nil { // else the thread has exited
				got = append(got, strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))[field-afterName])
			}
		}
		got = slices.Compact(got)
		return slices.Equal(got, []string{strconv.Itoa(want)}) || strings.Contains(p.text(), "cannot raise the priority")
	}) {
		p.t.Fatalf("the %s of noded's threads = %v, want %d:\n%s", name, got, want, p.text())
	}
}
