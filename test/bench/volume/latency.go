package main

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"os/exec"
	"path/filepath"
	"time"
)

//go:embed preload/latency.c
var latencySource []byte

// buildLatencyLibrary compiles a library that makes tgtd delay each command, and returns its path. A relay would take CPU
// time from the methods that are compared, and many kernels lack netem.
func buildLatencyLibrary(ctx context.Context, dir string, latency time.Duration) (string, error) {
	path := filepath.Join(dir, "latency.so")
	cc := exec.CommandContext(ctx, "cc", "-O2", "-shared", "-fPIC", fmt.Sprint("-DLATENCY_NS=", latency.Nanoseconds()),
		"-o", path, "-x", "c", "-")
	cc.Stdin = bytes.NewReader(latencySource)
	if out, err := cc.CombinedOutput(); err != nil {
		return "", fmt.Errorf("compile the library that delays the target: %w: %s", err, out)
	}
	return path, nil
}
