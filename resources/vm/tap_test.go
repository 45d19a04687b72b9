package vm_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/wait"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// inNamespace runs the rest of the test in a network namespace of its own.
func inNamespace(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root to make a network namespace")
	}
	runtime.LockOSThread()
	before, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	own, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := netns.Set(before); err != nil {
			t.Error(err) // the thread stays locked
			return
		}
		_ = own.Close()
		_ = before.Close()
		runtime.UnlockOSThread()
	})
}

// taps counts the taps in this network namespace, each of which must be on a bridge.
func taps(t *testing.T) (n int) {
	t.Helper()
	links, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range links {
		if l.Type() == "tuntap" {
			n++
			if l.Attrs().MasterIndex == 0 {
				t.Errorf("%s is on no bridge", l.Attrs().Name)
			}
		}
	}
	return n
}

func TestNICs(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	inNamespace(t)
	if _, err := os.Stat("/dev/net/tun"); err != nil {
		t.Skip("no /dev/net/tun here")
	}
	bridge := &netlink.Bridge{Name: "clients"}
	if err := netlink.LinkAdd(bridge); err != nil {
		t.Fatal(err)
	}
	noNetwork := errors.New("no such network")
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(name string) (string, error) {
		if name != "Clients" {
			return "", noNetwork
		}
		return "clients", nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	spec := vm.Spec{Name: "sql01", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"Clients", "Clients"}}
	s, err := vm.Create(t.Context(), root, spec)
	if err != nil {
		t.Fatal(err)
	}
	s.VHost = true
	m, err := h.Start(t.Context(), s, filepath.Join(root, "sql01"))
	if err != nil {
		t.Fatal(err)
	}
	offersNoReset(t, m)
	if n := taps(t); n != 2 {
		t.Errorf("a VM with two NICs has %d taps, want 2", n)
	}
	if err := m.Announce(t.Context()); err != nil {
		t.Error(err)
	}
	wait.For(t, "what both cards say reaches the bridge", func() bool {
		links, err := netlink.LinkList()
		if err != nil {
			t.Fatal(err)
		}
		return !slices.ContainsFunc(links, func(l netlink.Link) bool { return l.Type() == "tuntap" && l.Attrs().Statistics.RxPackets == 0 })
	})
	replugs(t, h)
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
	if n := taps(t); n != 0 {
		t.Errorf("%d taps are left after Kill, want none", n)
	}
	s.Networks[1].Name = "Nowhere"
	if _, err := h.Start(t.Context(), s, filepath.Join(root, "sql01")); !errors.Is(err, noNetwork) {
		t.Errorf("Start with an unknown network = %v, want %v", err, noNetwork)
	}
	if n := taps(t); n != 0 {
		t.Errorf("%d taps are left after the failed Start, want none", n)
	}
}

// offersNoReset checks that a NIC does not offer the reset of single queues, which the kernel's vhost
// supports only from Linux 6.2.
func offersNoReset(t *testing.T, m *vm.Machine) {
	t.Helper()
	mon, err := m.Monitor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var all []struct{ Name, Path string }
	if err := mon.Execute(t.Context(), "x-query-virtio", nil, &all); err != nil {
		t.Fatal(err)
	}
	cards := 0
	for _, device := range all {
		if device.Name != "virtio-net" {
			continue
		}
		cards++
		var is struct {
			Host struct {
				Transports []string `json:"transports"`
				Unknown    uint64   `json:"unknown-dev-features"` // to this version of QEMU's command
			} `json:"host-features"`
		}
		if err := mon.Execute(t.Context(), "x-query-virtio-status", map[string]string{"path": device.Path}, &is); err != nil {
			t.Fatal(err)
		}
		const ringReset = 40 // VIRTIO_F_RING_RESET
		if is.Host.Unknown>>ringReset&1 != 0 ||
			slices.ContainsFunc(is.Host.Transports, func(f string) bool { return strings.HasPrefix(f, "VIRTIO_F_RING_RESET") }) {
			t.Errorf("%s offers to reset queues: %+v", device.Path, is)
		}
	}
	if cards != 2 {
		t.Errorf("%d NICs among %v, want 2", cards, all)
	}
}

// replugs moves a running VM's two NICs to another bridge.
func replugs(t *testing.T, h *vm.Host) {
	t.Helper()
	other := &netlink.Bridge{Name: "other"}
	if err := netlink.LinkAdd(other); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		bridge string
		cards  int // that change over
	}{{"clients", 0}, {"nowhere", 0}, {"other", 2}, {"other", 0}} {
		done, err := h.Replug(t.Context(), map[string]string{"Clients": c.bridge})
		if err != nil || len(done) != c.cards {
			t.Errorf("Replug to bridge %s = %q, %v; want %d NICs", c.bridge, done, err, c.cards)
		}
	}
	links, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range links {
		if l.Type() == "tuntap" && l.Attrs().MasterIndex != other.Attrs().Index {
			t.Errorf("%s is not on the other bridge", l.Attrs().Name)
		}
	}
}
