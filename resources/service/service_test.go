//quorate:tier test

package service

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/test/kit/wait"
)

// newHost returns a Host with private, real cgroups.
func newHost(t *testing.T) Host {
	t.Helper()
	h, err := Find(t.TempDir(), t.TempDir())
	if err != nil {
		t.Skip(err)
	}
	h.Cgroup = filepath.Join(filepath.Dir(h.Cgroup), "quorate-test-"+filepath.Base(filepath.Dir(t.TempDir())))
	h.Slice = h.Cgroup + ".slice"
	if err := h.Prepare(); err != nil {
		t.Skip(err)
	}
	must(t, h.Admit())
	t.Cleanup(func() {
		_, err := h.Shut()
		must(t, err)
		ctx, cancel := within()
		defer cancel()
		for _, dir := range []string{h.Cgroup, h.Slice} {
			must(t, cgroup(dir).empty(ctx))
			must(t, remove(dir))
		}
	})
	return h
}

func within() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 20*time.Second)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCommandStartsIsWatchedAndStops(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	dir := t.TempDir()
	c := Command{
		Host: h, Group: "shop", Resource: "web",
		// The process leaves its session and clears its environment, as daemons do.
		StartWith: "echo begins; touch " + dir + "/works; env -i setsid sleep 1000 & sleep 0.01",
		CheckWith: "test -e " + dir + "/works || { echo broken; exit 3; }",
	}
	runs := func(want bool, quick bool) error {
		t.Helper()
		got, err := c.Check(ctx, quick)
		if got != want {
			t.Fatalf("Check(quick = %v) = %v, %v; want %v", quick, got, err, want)
		}
		return err
	}
	must(t, runs(false, true))
	must(t, c.Start(ctx))
	must(t, runs(true, true))
	must(t, runs(true, false))
	if b, err := os.ReadFile(h.LogPath("shop", "web")); err != nil || string(b) != "begins\n" {
		t.Errorf("log = %q, %v; want the start command's output", b, err)
	}
	if names, err := h.Populated(); err != nil || !slices.Equal(names, []string{"shop"}) {
		t.Errorf("Populated() = %v, %v; want [shop]", names, err)
	}
	must(t, os.Remove(dir+"/works"))
	must(t, runs(true, true))
	if err := runs(true, false); err == nil || !strings.Contains(err.Error(), "returned 3: broken") {
		t.Errorf("Check of a broken service = %v, want its exit status and output", err)
	}
	must(t, c.Stop(ctx))
	must(t, runs(false, false))
	must(t, c.Stop(ctx)) // again, as after a restart of clusterd
}

func TestFailedCommandReportsTheReason(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	for command, want := range map[string]string{
		"echo no such database >&2; exit 4": "returned 4: no such database",
		"exit 5":                            "without any output",
		"true":                              "left no process running",
		"kill -9 $$":                        "killed",
	} {
		err := Command{Host: h, Group: "shop", Resource: "web", StartWith: command}.Start(ctx)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Start with %q = %v, want an error with %q", command, err, want)
		}
	}
}

func TestStopThatFailsIsForced(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	c := Command{
		Host: h, Group: "shop", Resource: "web", StartWith: "trap '' TERM; touch " + h.Logs + "/up; while :; do sleep 0.01; " +
			"done & while ! test -e " + h.Logs + "/up; do :; done",
	}
	must(t, c.Start(ctx))
	short, end := context.WithTimeout(ctx, 100*time.Millisecond)
	defer end()
	if err := c.Stop(short); err == nil || !strings.Contains(err.Error(), "still running") {
		t.Errorf("Stop = %v, want an error that the service is still running", err)
	}
	must(t, c.Force(ctx))
	if c.cell().populated() {
		t.Error("the service still has processes after Force")
	}
}

// TestNothingRunsAfterShut checks that a process that a hung clusterd starts after Shut never runs.
func TestNothingRunsAfterShut(t *testing.T) {
	h := newHost(t)
	ctx, cancel := within()
	defer cancel()
	c := Command{Host: h, Group: "shop", Resource: "web", StartWith: "sleep 1000 &"}
	must(t, c.Start(ctx))
	if n := h.Processes(); n == 0 {
		t.Error("Processes() = 0 while a service runs, want at least 1")
	}
	n, err := h.Shut()
	must(t, err)
	if n != 1 {
		t.Errorf("Shut = %d processes, want 1", n)
	}
	must(t, c.cell().empty(ctx))
	sign := filepath.Join(t.TempDir(), "ran")
	late := Command{Host: h, Group: "shop", Resource: "late", StartWith: "touch " + sign + "; sleep 1000 &"}
	done := make(chan error, 1)
	go func() { done <- late.Start(ctx) }()
	wait.For(t, "the late command runs", func() bool { return late.cell().populated() })
	runtime.GC() // it would never end if a thread waited in vfork for the frozen process
	if _, err := h.Shut(); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err == nil {
		t.Error("Start succeeded after Shut")
	}
	if _, err := os.Stat(sign); err == nil {
		t.Error("the command ran after Shut")
	}
	must(t, h.Admit())
	must(t, c.Start(ctx))
}

func TestNothingStartsWithoutNoded(t *testing.T) {
	h := newHost(t)
	h.Cgroup += "-none"
	err := Command{Host: h, Group: "shop", Resource: "web", StartWith: "sleep 1000 &"}.Start(t.Context())
	if err == nil || !strings.Contains(err.Error(), "noded has not created") {
		t.Errorf("Start without the cgroup = %v, want an error that names noded", err)
	}
}
