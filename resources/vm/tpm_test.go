package vm

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quorate/resources/vm/account"
	"quorate/resources/vm/process"
	"quorate/resources/vm/swtpm"
)

// TestFailedStartLeavesNoTPM checks that a failed start stops the TPM process, which would otherwise keep the
// TPM's directory locked at the next start.
func TestFailedStartLeavesNoTPM(t *testing.T) {
	for _, program := range []string{swtpm.Program, "qemu-system-x86_64"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	dir, err := os.MkdirTemp("", "qm-") // a short path, because it contains sockets
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	h, err := NewHost(Options{RunDir: dir, Accel: AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	s, err := Create(t.Context(), root, Spec{Name: "tpm", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Hardware: Hardware{TPM: new(true)}})
	if err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(root, "tpm")
	missing := s
	missing.Kernel = "missing"
	if _, err := h.Start(t.Context(), missing, folder); err == nil {
		t.Fatal("the VM started without its kernel")
	}
	user, err := account.Pick(string(h.paths(s.Name)), nil)
	if err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		left, err := process.ByUser(account.IsTPM)
		if err != nil {
			t.Fatal(err)
		}
		if left[account.TPM(user)] == 0 {
			break
		}
		if time.Now().After(until) {
			t.Fatalf("TPM process %d is still running after the failed Start", left[account.TPM(user)])
		}
	}
	m, err := h.Start(t.Context(), s, folder)
	if err != nil {
		t.Fatalf("the next start: %v", err)
	}
	if err := m.Kill(t.Context()); err != nil || m.user != user {
		t.Errorf("the next start ran as user %d, want %d (Kill: %v)", m.user, user, err)
	}
}
