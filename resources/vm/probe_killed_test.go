package vm

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// probeProgram is the environment variable with the fake QEMU program for this test's child process.
const probeProgram = "QUORATE_TEST_PROBE"

// TestProbeEndsWithClusterd checks that the probe's QEMU exits with clusterd, because a guest that KVM cannot
// run never exits by itself.
func TestProbeEndsWithClusterd(t *testing.T) {
	if program := os.Getenv(probeProgram); program != "" {
		h, err := NewHost(Options{Binary: program})
		if err != nil {
			t.Fatal(err)
		}
		t.Fatal(h.runProbe(t.Context(), AccelTCG)) // the test kills this process before it returns
	}
	if os.Geteuid() != 0 {
		t.Skip("needs root to run QEMU as another user")
	}
	dir, err := os.MkdirTemp("/tmp", "probe") // a t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program, seconds := filepath.Join(dir, "qemu"), fmt.Sprint(1_000_000+os.Getpid()) // a value that no other process has
	if err := os.WriteFile(program, []byte("#!/bin/sh\nexec sleep "+seconds+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, program} {
		if err := os.Chmod(path, 0o755); err != nil { //nolint:gosec // another user runs it
			t.Fatal(err)
		}
	}
	clusterd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestProbeEndsWithClusterd$")
	clusterd.Env = append(os.Environ(), probeProgram+"="+program)
	if err := clusterd.Start(); err != nil {
		t.Fatal(err)
	}
	awaitProcess(t, seconds, true)
	if err := clusterd.Process.Kill(); err != nil {
		t.Error(err)
	}
	_ = clusterd.Wait()
	awaitProcess(t, seconds, false)
}

// awaitProcess waits until a process with this argument runs, or none does any more.
func awaitProcess(t *testing.T, argument string, want bool) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		runs := false
		files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, f := range files {
			text, _ := os.ReadFile(f)
			runs = runs || bytes.Equal(text, []byte("sleep\x00"+argument+"\x00"))
		}
		switch {
		case runs == want:
			return
		case time.Now().After(end):
			t.Fatalf("process \"sleep %s\" is running = %v, want %v", argument, runs, want)
		}
	}
}
