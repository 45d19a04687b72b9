package lab

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quorate/test/kit/wait"
)

// TestDaemons checks that clusterd and noded start with their configuration, can be stopped and started, and
// start again after a power cut.
func TestDaemons(t *testing.T) {
	bin, err := os.MkdirTemp("/var/tmp", "bin")
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(bin) })
	for _, d := range daemons {
		must(t, os.WriteFile(filepath.Join(bin, d), []byte("#!/bin/sh\necho \"$0 $*\"\nexec sleep 1000\n"), 0o755))
	}
	l := raise(t, func(o *Options) {
		o.Bin = bin
		o.NoDaemons = false
		o.Nodes = 1
	})
	ctx := testContext(t)
	running := func(want string) {
		t.Helper()
		st, err := l.Status(ctx)
		must(t, err)
		var have []string
		for _, d := range st.Nodes[0].Daemons {
			if d.PID != 0 {
				have = append(have, d.Name)
			}
		}
		if got := strings.Join(have, " "); got != want {
			t.Errorf("daemons: %q, want %q", got, want)
		}
	}
	// A daemon that has just been started may not have written its line yet.
	awaitStarts := func(starts int) {
		t.Helper()
		want := strings.Repeat(filepath.Join(bin, "clusterd")+" --config /etc/quorate/clusterd.yaml\n", starts)
		wait.For(t, "the log is "+want, func() bool {
			var out strings.Builder
			must(t, l.Logs("s1", &out, "clusterd"))
			return out.String() == want
		})
	}
	running("clusterd noded")
	awaitStarts(1)
	must(t, l.StopDaemon(ctx, "s1", "clusterd"))
	running("noded")
	must(t, l.StartDaemon(ctx, "s1", "clusterd"))
	if err := l.StartDaemon(ctx, "s1", "clusterd"); err == nil {
		t.Error("StartDaemon of a running clusterd succeeded")
	}
	must(t, l.SignalDaemon(ctx, "s1", "noded", syscall.SIGKILL))
	running("clusterd")
	awaitStarts(2)
	must(t, l.Kill(ctx, "s1"))
	must(t, l.Start(ctx, "s1"))
	running("clusterd noded")
	awaitStarts(3)
	if err := l.StartDaemon(ctx, "s1", "sshd"); err == nil {
		t.Error("StartDaemon of an unknown daemon succeeded")
	}
	if out, _ := sh(t, l, "s1", "command -v clusterd"); out != filepath.Join(bin, "clusterd") {
		t.Errorf("command -v clusterd = %q, want the program in %s", out, bin)
	}
}
