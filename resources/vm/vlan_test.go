package vm_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/skip"

	"github.com/vishvananda/netlink"
)

// TestNICInAVLAN checks that a NIC's frames are only in its configured VLAN, and that a bridge without VLAN
// filtering is refused with the command that enables it.
func TestNICInAVLAN(t *testing.T) {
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
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(string) (string, error) { return "clients", nil }})
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{
		Name: "sql01", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"lan", "lan"}, Hardware: vm.Hardware{CardModel: vm.E1000E},
	})
	if err != nil {
		t.Fatal(err)
	}
	s.Networks[0].VLAN = 42
	if _, err := h.Start(t.Context(), s, filepath.Join(root, "sql01")); err == nil ||
		!strings.Contains(err.Error(), "ip link set clients type bridge vlan_filtering 1") {
		t.Fatalf("Start on a bridge without VLAN filtering = %v, want an error with the command that enables it", err)
	}
	if err := netlink.BridgeSetVlanFiltering(bridge, true); errors.Is(err, syscall.EOPNOTSUPP) {
		skip.NotApplicable(t, "this kernel has no VLANs on bridges (CONFIG_BRIDGE_VLAN_FILTERING)")
	} else if err != nil {
		t.Fatal(err)
	}
	m, err := h.Start(t.Context(), s, filepath.Join(root, "sql01"))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	in, err := netlink.BridgeVlanList()
	if err != nil {
		t.Fatal(err)
	}
	links, err := netlink.LinkList()
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, l := range links {
		if l.Type() != "tuntap" {
			continue
		}
		var all []string
		for _, v := range in[int32(l.Attrs().Index)] {
			all = append(all, fmt.Sprint(v.Vid, v.PortVID(), v.EngressUntag()))
		}
		found[strings.Join(all, ", ")] = true
	}
	if len(found) != 2 || !found["42 true true"] || !found["1 true true"] {
		t.Errorf("the NICs are in the VLANs %v, want 42 and 1", found)
	}
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
}
