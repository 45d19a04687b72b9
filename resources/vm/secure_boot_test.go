package vm_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"
)

// firmwareScript reports whether Secure Boot is on, and how many e1000e have I/O ports, which is their third BAR.
const firmwareScript = `
ports=0
for nic in /sys/bus/pci/devices/*; do
	[ $(cat $nic/device) = 0x10d3 ] && [ $(($(sed -n '3s/ .*//p' $nic/resource))) != 0 ] && ports=$((ports+1))
done
echo "found: secure boot $(dmesg | grep -c 'Secure boot enabled'), NICs with ports $ports."
while true; do sleep 1000; done
`

// TestFirmwareAcceptsChangedVariables boots a VM that was created without Secure Boot after it was switched on, and off
// again. The VM has the most NICs, whose I/O windows must all fit.
func TestFirmwareAcceptsChangedVariables(t *testing.T) {
	skip.Slow(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, cache := minivm.ForTest(t.Context(), t)
	k, err := minivm.FetchUsual(t.Context(), cache)
	check(err)
	dir := t.TempDir()
	initrd := filepath.Join(dir, "initrd")
	image := filepath.Join(dir, "image")
	folder := filepath.Join(dir, "dc1")
	check(k.Write(initrd, minivm.Initrd{Script: firmwareScript}))
	check(k.SignedDisk(t.Context(), cache, image, initrd))
	inNamespace(t)
	check(netlink.LinkAdd(&netlink.Bridge{Name: "clients"}))
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(string) (string, error) { return "clients", nil }})
	check(err)
	_, err = vm.Create(t.Context(), dir, vm.Spec{
		Name: "dc1", MemoryMiB: 1024, CPUs: 1, Image: image, Networks: slices.Repeat([]string{"lan"}, 8),
		Hardware: vm.Hardware{OS: "windows", SecureBoot: new(false), TPM: new(false), NewDevices: true},
	})
	check(err)
	found := regexp.MustCompile(`found: .*\.`)
	for boot, on := range []int{1, 0} {
		set := changes.Set{Hardware: changes.Hardware{SecureBoot: new(on == 1)}}
		_, err := changes.Run(t.Context(), h, folder, nil, set, func(_, _ vm.Settings) error { return nil })
		s, loadErr := vm.Load(folder)
		check(errors.Join(err, loadErr))
		m, err := h.Start(t.Context(), s.ForBoot(), folder)
		check(err)
		var lines []string
		wait.For(t, "the guest reports", func() bool {
			text, _ := os.ReadFile(m.ConsoleLog())
			lines = found.FindAllString(string(text), -1)
			return len(lines) > boot
		})
		if want := fmt.Sprintf("found: secure boot %d, NICs with ports 8.", on); lines[boot] != want {
			t.Errorf("the guest reports %q, want %q", lines[boot], want)
		}
		check(m.Kill(t.Context()))
	}
}
