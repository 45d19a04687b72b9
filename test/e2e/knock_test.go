package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"path/filepath"
	"sync"

	"quorate/test/stage"
)

// knocker builds test/lab/knock, which connects to a node as an unauthenticated client. It is statically
// linked, so that it also runs in a VM.
var knocker = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "quorate-knock-")
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "knock")
	build := osexec.CommandContext(context.Background(), "go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "quorate/test/lab/knock")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return path, nil
})

// letIn connects from a host of the lab, and returns the reason for a rejection.
func letIn(s *stage.Stage, from, addr, proto string, identity ...string) error {
	program, err := knocker()
	s.Check(err)
	out, errs, code := exec(s, from, append([]string{program, addr, proto}, identity...)...)
	switch code {
	case 0:
		return nil
	case 1:
		return errors.New(out)
	}
	s.Fatalf("knock exited with %d, want 0 or 1: %s %s", code, out, errs)
	return nil
}

// identityOf returns the host directory that holds a node's identity.
func identityOf(s *stage.Stage, node string) string {
	return filepath.Join(s.Lab.NodeDir(node), "var", "identity")
}
