package vm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm/account"
	"quorate/resources/vm/process"
	"quorate/resources/vm/swtpm"
)

// newEmulatingHost returns a host that has QEMU and swtpm.
func newEmulatingHost(t *testing.T) *Host {
	t.Helper()
	for _, program := range []string{swtpm.Program, "qemu-system-x86_64"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	dir, err := os.MkdirTemp("", "qm-") // a short path, for the sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	h, err := NewHost(Options{RunDir: dir, Accel: AccelTCG})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// startWithTPM starts a VM, and returns it with the PIDs of its QEMU and its swtpm.
func startWithTPM(t *testing.T, h *Host, name string) (*Machine, []int) {
	t.Helper()
	root := t.TempDir()
	s, err := Create(t.Context(), root, Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Hardware: Hardware{TPM: new(true)}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := h.Start(t.Context(), s, filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Kill(context.Background()) })
	tpms, err := process.ByUser(account.IsTPM)
	if err != nil {
		t.Fatal(err)
	}
	return m, []int{m.PID(), tpms[account.TPM(m.user)]}
}

func TestVMInheritsNeitherEnvironmentNorOOMAdjustment(t *testing.T) {
	h := newEmulatingHost(t)
	t.Setenv("NOTIFY_SOCKET", "/nonexistent")
	t.Setenv("TZ", "Europe/Berlin")
	before, err := os.ReadFile("/proc/self/oom_score_adj")
	if err == nil {
		err = os.WriteFile("/proc/self/oom_score_adj", []byte("777"), 0) // a negative value needs CAP_SYS_RESOURCE
	}
	if err != nil {
		t.Fatal(err)
	}
	defer os.WriteFile("/proc/self/oom_score_adj", before, 0)
	_, pids := startWithTPM(t, h, "clean")
	for _, pid := range pids {
		env, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if err != nil || strings.Contains(string(env), "NOTIFY_SOCKET") || !strings.Contains(string(env), "TZ=Europe/Berlin") {
			t.Errorf("process %d has NOTIFY_SOCKET or lacks TZ: %v", pid, err)
		}
		if score, err := os.ReadFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid)); string(score) != "0\n" {
			t.Errorf("OOM adjustment of process %d = %q, %v; want 0", pid, score, err)
		}
	}
}
