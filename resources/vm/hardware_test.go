package vm_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/kit/wait"
	"quorate/test/lab/minivm"

	"github.com/vishvananda/netlink"
)

// TestHardwareOfAMachine checks that the guest finds the devices in the settings, and that the TPM's contents
// survive a save and restore, and a power failure.
func TestHardwareOfAMachine(t *testing.T) {
	skip.Slow(t)
	k, _ := minivm.ForTest(t.Context(), t)
	initrd := filepath.Join(t.TempDir(), "initrd")
	if err := k.Write(initrd, minivm.Initrd{
		Modules: []string{"virtio_pci", "virtio_blk", "virtio_scsi", "sd_mod"}, Script: minivm.KeepsText,
	}); err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	s, err := vm.Create(t.Context(), root,
		vm.Spec{Name: "dc1", MemoryMiB: 512, CPUs: 2, DiskSize: 1 << 20, Hardware: vm.Hardware{Firmware: vm.UEFI, TPM: new(true)}})
	if err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(root, "dc1")
	second := vm.Disk{Path: "disk1.raw", Format: "raw", Size: 1 << 20, Bus: vm.SCSI, Slot: 3}
	if err := os.WriteFile(filepath.Join(folder, second.Path), make([]byte, second.Size), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Disks = append(s.Disks, second)
	s.Kernel = k.Image
	s.Initrd = initrd
	s.Append = minivm.BootParameters
	h := newHost(t, runDir(t))
	m, err := h.Start(t.Context(), s, folder)
	if err != nil {
		t.Fatal(err)
	}
	said := func(m *vm.Machine) string {
		text, _ := os.ReadFile(m.ConsoleLog())
		return strings.ReplaceAll(string(text), "\r", "")
	}
	wait.For(t, "the TPM keeps a text", func() bool { return strings.Contains(said(m), "tpm: quorate1 3\n") })
	if text := said(m); !strings.Contains(text, "efi: /sys/firmware/efi secure boot: 0 disks: sda vda cards: \n") {
		t.Errorf("console:\n%s\nwant EFI without Secure Boot, the disks sda and vda, and no NICs", text)
	}

	path := vm.StatePath(folder, 7)
	info, err := m.Save(t.Context(), path)
	if err == nil {
		err = m.Kill(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	there := newHost(t, runDir(t))
	if m, err = there.Restore(t.Context(), folder, path, info); err != nil {
		t.Fatal(err)
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the TPM has it where the machine was restored", func() bool { return strings.Count(said(m), "tpm: quorate1") > 3 })
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}

	if m, err = h.Start(t.Context(), s, folder); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the TPM has it after a power cut", func() bool { return strings.Contains(said(m), "it was there") })
	if err := m.Kill(t.Context()); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(folder, "tpm", "*"))
	if want := fmt.Sprint([]string{filepath.Join(folder, "tpm", "2"), filepath.Join(folder, "tpm", "current")}); err != nil ||
		fmt.Sprint(left) != want {
		t.Errorf("TPM files after Kill = %v, %v; want %s", left, err, want)
	}
}

// TestWindowsHardware checks that a guest with only the drivers of the Windows installer (AHCI, e1000e, TPM)
// starts under Secure Boot, and finds its disk, NIC and TPM.
func TestWindowsHardware(t *testing.T) {
	skip.Slow(t)
	_, cache := minivm.ForTest(t.Context(), t)
	k, err := minivm.FetchUsual(t.Context(), cache)
	if err != nil {
		t.Skip("the kernel cannot be had: ", err)
	}
	dir := t.TempDir()
	initrd, image := filepath.Join(dir, "initrd"), filepath.Join(dir, "image")
	if err := k.Write(initrd, minivm.Initrd{Modules: []string{"ahci", "sd_mod", "e1000e"}, Script: minivm.KeepsText}); err != nil {
		t.Fatal(err)
	}
	if err := k.SignedDisk(t.Context(), cache, image, initrd); err != nil {
		t.Fatal(err)
	}
	inNamespace(t)
	if err := netlink.LinkAdd(&netlink.Bridge{Name: "clients"}); err != nil {
		t.Fatal(err)
	}
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Accel: vm.AccelTCG, Bridges: func(string) (string, error) { return "clients", nil }})
	if err != nil {
		t.Fatal(err)
	}
	s, err := vm.Create(t.Context(), dir,
		vm.Spec{Name: "dc1", MemoryMiB: 1024, CPUs: 2, Image: image, Networks: []string{"lan"}, Hardware: vm.Hardware{OS: "windows"}})
	if err != nil {
		t.Fatal(err)
	}
	m, err := h.Start(t.Context(), s.WithNewDevices().ForBoot(), filepath.Join(dir, "dc1"))
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	t.Cleanup(func() {
		if t.Failed() {
			text, _ := os.ReadFile(m.ConsoleLog())
			_, from, _ := strings.Cut(string(text), "efi: ")
			t.Logf("the guest finds %.200q", from)
		}
	})
	const want = "efi: /sys/firmware/efi secure boot: 1 disks: sda cards: eth0 \n"
	wait.For(t, "the guest finds what it has drivers for", func() bool {
		text, _ := os.ReadFile(m.ConsoleLog())
		return strings.Contains(strings.ReplaceAll(string(text), "\r", ""), want) && strings.Contains(string(text), "tpm: quorate1")
	})
	if err := m.Kill(t.Context()); err != nil {
		t.Error(err)
	}
}
