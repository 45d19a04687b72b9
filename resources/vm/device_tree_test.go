package vm_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"

	"quorate/host/qemu/qmp"
	"quorate/resources/vm"
	"quorate/resources/vm/changes"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
)

// hotVM is a running VM without a system, to which a test makes changes.
type hotVM struct {
	t      *testing.T
	host   *vm.Host
	lab    lab
	m      *vm.Machine
	server string // the socket of an NBD server with an empty disk
	random *rand.Rand
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newHotVM starts a VM with the given revision of the hardware, in a network namespace with the bridge lan.
func newHotVM(t *testing.T, revision int, seed uint64) *hotVM {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	inNamespace(t)
	check(t, netlink.LinkAdd(&netlink.Bridge{Name: "lan"}))
	host, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(name string) (string, error) { return name, nil }})
	check(t, err)
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root, vm.Spec{
		Name: "sql01", MemoryMiB: 128, CPUs: 2, DiskSize: 1 << 20, Networks: []string{"lan"},
		Hardware: vm.Hardware{NewDevices: true, Serials: true, MaxCPUs: 8, MaxMemoryMiB: 4096},
	})
	check(t, err)
	s = s.ForBoot()
	s.Revision = revision
	s.IOThread = revision > 0
	v := &hotVM{t: t, host: host, lab: lab{settings: s, folder: filepath.Join(root, "sql01")}, random: rand.New(rand.NewPCG(seed, 0))}
	v.m = start(t, host, v.lab)

	v.server = filepath.Join(runDir(t), "nbd")
	server := exec.CommandContext(t.Context(), "qemu-nbd", "--persistent", "--shared=0", "--read-only", "--socket="+v.server,
		"--export-name=empty", "--image-opts", "driver=null-co,size=1M,read-zeroes=on")
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	wait.For(t, "the NBD server listens", func() bool {
		conn, err := (&net.Dialer{}).DialContext(t.Context(), "unix", v.server)
		return err == nil && conn.Close() == nil
	})
	return v
}

func (v *hotVM) attach(id uint64, bus string, count int) error {
	var disks []vm.AttachedDisk
	for range count {
		conn, err := (&net.Dialer{}).DialContext(v.t.Context(), "unix", v.server)
		check(v.t, err)
		defer conn.Close()
		socket, err := conn.(*net.UnixConn).File()
		check(v.t, err)
		defer socket.Close()
		path := filepath.Join(v.t.TempDir(), "overlay")
		check(v.t, exec.Command("qemu-img", "create", "-q", "-f", "qcow2", path, "1M").Run())
		overlay, err := os.OpenFile(path, os.O_RDWR, 0)
		check(v.t, err)
		defer overlay.Close()
		disks = append(disks, vm.AttachedDisk{Server: socket, Export: "empty", Overlay: overlay})
	}
	_, done, err := v.m.Attach(v.t.Context(), id, bus, disks)
	done()
	return err
}

func (v *hotVM) detachAll() {
	v.t.Helper()
	check(v.t, v.m.Detach(v.t.Context(), func(uint64) bool { return true }))
}

func humanCommand(t *testing.T, m *vm.Machine, format string, args ...any) (text string) {
	q, err := m.Monitor(t.Context())
	check(t, err)
	check(t, q.Execute(t.Context(), "human-monitor-command", map[string]any{"command-line": fmt.Sprintf(format, args...)}, &text))
	return text
}

// ejectRequested releases the PCI devices whose removal is pending, as a guest would. The I/O ports select a bus, list its requests,
// and eject (docs/specs/acpi_pci_hotplug.rst, and ACPI_PCIHP_ADDR_ICH9 of QEMU).
func (v *hotVM) ejectRequested() {
	const selectBus, requests, eject, buses = 0xcd0, 0xcc4, 0xcc8, 18
	// An ejection changes the memory map. If the monitor does that while an emulated vCPU accesses a device, QEMU 7.2.22 can crash
	// in memory_region_dispatch_write. It does not while the vCPUs are paused.
	humanCommand(v.t, v.m, "stop")
	defer humanCommand(v.t, v.m, "cont")
	for bus := range buses {
		humanCommand(v.t, v.m, "o /w %#x %d", selectBus, bus)
		_, slots, _ := strings.Cut(humanCommand(v.t, v.m, "i /w %#x", requests), "= ")
		humanCommand(v.t, v.m, "o /w %#x %s", eject, strings.TrimSpace(slots))
	}
}

// remove runs a change that takes a device away. It stays on this thread, which is in the network namespace.
func (v *hotVM) remove(c changes.Change) {
	var removed atomic.Bool
	var guest sync.WaitGroup
	guest.Go(func() {
		wait.True(wait.Limit, func() bool {
			v.ejectRequested()
			return removed.Load()
		})
	})
	out, err := changes.Run(v.t.Context(), v.host, v.lab.folder, v.m, c, anything)
	removed.Store(true)
	guest.Wait()
	check(v.t, err)
	now(v.t, out)
}

// changeAtRandom makes one change that the VM gets at once, and describes it.
func (v *hotVM) changeAtRandom(step int) string {
	s := v.m.Settings()
	var c changes.Change
	switch v.random.IntN(9) {
	case 0, 1:
		c = changes.AddDisk{Size: 1 << 20, Bus: []string{vm.VirtIO, vm.SCSI}[v.random.IntN(2)], MaxIOPS: 100 * v.random.Int64N(2)}
	case 2:
		c = changes.AddCard{Network: "lan", Model: []string{vm.VirtIO, vm.E1000E}[v.random.IntN(2)]}
	case 3:
		c = changes.Set{CPUs: new(min(s.CPUs+1, s.MaxCPUs)), MemoryMiB: new(s.MemoryMiB + 128*v.random.Int64N(2))}
	case 4:
		if len(s.Disks) < 2 {
			return "nothing"
		}
		c = changes.RemoveDisk{Disk: s.Disks[1+v.random.IntN(len(s.Disks)-1)].Path, Delete: true}
		v.remove(c)
		return fmt.Sprintf("%T%+v", c, c)
	case 5:
		if len(s.Networks) == 0 {
			return "nothing"
		}
		c = changes.RemoveCard{Card: s.Networks[v.random.IntN(len(s.Networks))].MAC}
		v.remove(c)
		return fmt.Sprintf("%T%+v", c, c)
	case 6:
		path := filepath.Join(v.lab.folder, fmt.Sprint(step, ".iso"))
		check(v.t, os.WriteFile(path, make([]byte, 4096), 0o600))
		check(v.t, v.m.ChangeMedium(v.t.Context(), []string{path, ""}[v.random.IntN(2)], true))
		return "change the CD"
	default:
		bus, count := []string{vm.USB, vm.SCSI}[v.random.IntN(2)], 1+v.random.IntN(3)
		v.t.Logf("attaching %d disks by %s", count, bus)
		check(v.t, v.attach(uint64(step), bus, count))
		v.detachAll()
		return fmt.Sprintf("attach and detach %d disks by %s", count, bus)
	}
	now(v.t, changed(v.t, v.host, v.lab, v.m, c))
	return fmt.Sprintf("%T%+v", c, c)
}

// notHardware matches the lines of a device tree that are no part of what a migration compares: names of the host's objects, and
// what the guest's firmware has assigned.
var notHardware = regexp.MustCompile(`^(drive|netdev|memdev|bar \d|mmio|gpio|class|irq)\b`)

// deviceTree returns a line for each property of each device, with the path to that device, sorted.
func deviceTree(t *testing.T, m *vm.Machine) []string {
	t.Helper()
	q, err := m.Monitor(t.Context())
	check(t, err)
	var lines, parents []string
	for line := range strings.Lines(humanCommand(t, m, "info qtree")) {
		content := strings.TrimSpace(line)
		depth := min((len(line)-len(strings.TrimLeft(line, " ")))/2, len(parents))
		parents = append(parents[:depth], content)
		if !notHardware.MatchString(content) {
			lines = append(lines, strings.Join(parents, " / "))
		}
	}
	named, err := q.QueryChildren(t.Context(), qmp.NamedDevices) // vCPUs and DIMMs are on no bus
	check(t, err)
	for path, driver := range named {
		lines = append(lines, path+" "+driver)
	}
	slices.Sort(lines)
	return lines
}

// saveAndResume checks that the devices of the VM equal those that its record produces, and that its saved state can be loaded.
func (v *hotVM) saveAndResume(history []string) {
	t := v.t
	path := vm.StatePath(v.lab.folder, 1)
	info, err := v.m.Save(t.Context(), path)
	check(t, err)
	before := deviceTree(t, v.m)
	check(t, v.m.Kill(t.Context()))
	if v.m, err = v.host.Restore(t.Context(), v.lab.folder, path, info); err != nil {
		t.Fatalf("the saved state cannot be loaded after %q: %v", history, err)
	}
	t.Cleanup(func() { _ = v.m.Close() })
	if diff := cmp.Diff(before, deviceTree(t, v.m)); diff != "" || len(before) < 100 {
		t.Fatalf("after %q, the %d properties of the devices differ from those of the record (-VM +record):\n%s", history, len(before), diff)
	}
	check(t, errors.Join(vm.UseUp(path), v.m.Cont(t.Context())))
}

func TestDevicesEqualTheRecordAfterAnyHotChanges(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	seeds := uint64(4)
	if skip.All() {
		seeds = 40
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			v := newHotVM(t, int(seed%2), seed)
			var history []string
			for step := range 16 {
				history = append(history, v.changeAtRandom(step))
				if step%8 == 7 {
					v.saveAndResume(history)
				}
			}
		})
	}
}

func TestEveryUSBPortTakesADiskAndNoHubIsAdded(t *testing.T) {
	for revision, ports := range []int{3, 14} {
		t.Run(fmt.Sprint("revision ", revision), func(t *testing.T) {
			v := newHotVM(t, revision, 0)
			check(t, v.attach(1, vm.USB, ports-1))
			if err := v.attach(2, vm.USB, 2); err == nil || !strings.Contains(err.Error(), "1 free USB ports for 2 disks") {
				t.Errorf("attaching two disks to the last port = %v, want a refusal with the numbers", err)
			}
			check(t, v.attach(3, vm.USB, 1))
			v.detachAll()
			v.saveAndResume([]string{"a disk on each USB port"})
		})
	}
}

func TestRemovedDiskIsClosedAtOnce(t *testing.T) {
	v := newHotVM(t, 1, 0)
	for range 5 {
		now(t, changed(t, v.host, v.lab, v.m, changes.AddDisk{Size: 1 << 20, Bus: vm.SCSI}))
		disk := v.m.Settings().Disks[1].Path
		now(t, changed(t, v.host, v.lab, v.m, changes.RemoveDisk{Disk: disk}))
		if opened(t, v.m, filepath.Join(v.lab.folder, disk)) {
			t.Fatalf("QEMU has %s open after its removal", disk)
		}
	}
}

// TestHubOfAnEarlierVersionIsRemoved covers a VM that has run since before the upgrade.
func TestHubOfAnEarlierVersionIsRemoved(t *testing.T) {
	v := newHotVM(t, 0, 0)
	q, err := v.m.Monitor(t.Context())
	check(t, err)
	const disks = 12 // enough for a second hub on the first
	for i := range disks {
		node := fmt.Sprint("attached1-", i)
		check(t, q.BlockdevAdd(t.Context(), map[string]any{"driver": "null-co", "node-name": node, "read-zeroes": true}))
		check(t, q.DeviceAdd(t.Context(), map[string]any{"driver": "usb-storage", "bus": "usb.0", "id": node + "-dev", "drive": node}))
	}
	check(t, v.m.SaveTo(t.Context(), io.Discard))
	if tree := strings.Join(deviceTree(t, v.m), "\n"); !strings.Contains(tree, "usb-hub") {
		t.Fatalf("the hubs are gone while disks are attached to them:\n%s", tree)
	}
	check(t, v.m.Cont(t.Context()))
	v.detachAll()
	v.saveAndResume([]string{"disks that name no port"})
}

// TestDisksUseNativeIOAndTheIOThread checks the disks of a boot and added ones, in the installed QEMU.
func TestDisksUseNativeIOAndTheIOThread(t *testing.T) {
	v := newHotVM(t, 1, 0)
	now(t, changed(t, v.host, v.lab, v.m, changes.AddDisk{Size: 1 << 20}))
	q, err := v.m.Monitor(t.Context())
	check(t, err)
	want := ""
	if q.Version().QEMU.Major >= 9 {
		want = "/objects/io"
	}
	for _, device := range []string{"disk101-dev", "disk103-dev", "scsi0"} {
		if got, err := q.StringProperty(t.Context(), qmp.NamedDevices+"/"+device, "iothread"); err != nil || got != want {
			t.Errorf("the I/O thread of %s with QEMU %v = %q, %v; want %q", device, q.Version(), got, err, want)
		}
	}
	wait.For(t, "QEMU has a ring of the kernel's asynchronous I/O, after the firmware has read a disk", func() bool {
		maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", v.m.PID()))
		return err == nil && strings.Contains(string(maps), "[aio]")
	})
}

// TestDisconnectedNICIsOnNoBridge follows a NIC through a change, a new process and a repair of the bridges.
func TestDisconnectedNICIsOnNoBridge(t *testing.T) {
	v := newHotVM(t, 1, 0)
	want := func(bridge string) {
		t.Helper()
		_, err := v.host.Replug(t.Context(), map[string]string{"lan": "lan"})
		check(t, err)
		if got := bridgeOfTap(t); got != bridge {
			t.Errorf("the tap is on the bridge %q, want %q", got, bridge)
		}
	}
	want("lan")
	now(t, changed(t, v.host, v.lab, v.m, changes.SetCard{Card: "lan", Disconnected: new(true)}))
	want("")
	v.saveAndResume([]string{"disconnect"})
	want("")
	now(t, changed(t, v.host, v.lab, v.m, changes.SetCard{Card: "lan", Disconnected: new(false)}))
	want("lan")
}
