package vm_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"quorate/resources/vm"
)

// hostWithSTP returns a host whose networks are on a bridge that blocks new ports for four seconds.
func hostWithSTP(t *testing.T) *vm.Host {
	t.Helper()
	for _, program := range []string{"qemu-system-x86_64", "ip"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is missing; install Debian's qemu-system-x86 and iproute2", program)
		}
	}
	inNamespace(t)
	args := strings.Fields("link add br0 up type bridge stp_state 1 forward_delay 200")
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		t.Fatalf("creating the bridge failed: %v: %s", err, out)
	}
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(string) (string, error) { return "br0", nil }})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// startOnBridge creates a VM with one NIC, and starts its process with start.
func startOnBridge(t *testing.T, name string, start func(context.Context, vm.Settings, string) (*vm.Machine, error)) *vm.Machine {
	t.Helper()
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"Clients"}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := start(t.Context(), s, filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Kill(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return m
}

// learned reports whether the bridge has seen a frame of a VM.
func learned(t *testing.T, m *vm.Machine) bool {
	t.Helper()
	entries, err := netlink.NeighList(0, unix.AF_BRIDGE)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(entries, func(n netlink.Neigh) bool { return m.Settings().Networks[0].Has(n.HardwareAddr.String()) })
}

func TestVMIsAnnouncedWhenSTPForwards(t *testing.T) {
	h := hostWithSTP(t)
	target := startOnBridge(t, "target", h.StartIncoming)
	m := startOnBridge(t, "started", h.Start)
	if why, err := m.BlockedNetwork(); err != nil || !strings.Contains(why.String(), "br0") {
		t.Errorf("BlockedNetwork after the start = %q, %v; want br0", why, err)
	}
	if delay, err := m.ForwardingDelay(); err != nil || delay != 4*time.Second {
		t.Errorf("ForwardingDelay = %v, %v; want 4s", delay, err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	h.AnnounceWhenForwarding(ctx, func(err error) {
		if err != nil {
			t.Error(err)
		}
		if learned(t, m) {
			cancel()
		}
	})
	if why, err := m.BlockedNetwork(); !learned(t, m) || !why.IsZero() || err != nil {
		t.Errorf("learned = %v, BlockedNetwork = %q, %v; want the VM announced on a forwarding port", learned(t, m), why, err)
	}
	if learned(t, target) {
		t.Error("the waiting target of a migration was announced")
	}
}
