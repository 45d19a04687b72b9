package vm_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"quorate/resources/vm"
)

// TestGuestShutsDown checks that a QEMU that exits because its guest shut down is distinguished from a killed
// QEMU.
func TestGuestShutsDown(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	h := newHost(t, runDir(t))
	for name, code := range map[string][]byte{
		// mov dx, 0x604; mov ax, 0x2000; out dx, ax; hlt. It sets SLP_EN in PM1a_CNT (PM1 Control Registers of the
		// ACPI specification), which the firmware of the machine type q35 places at that port.
		"off":   {0xba, 0x04, 0x06, 0xb8, 0x00, 0x20, 0xef, 0xf4},
		"waits": {0xf4, 0xeb, 0xfd}, // hlt, for ever
	} {
		m := start(t, h, booting(t, name, code))
		if name == "waits" {
			if m.EndedByGuest() {
				t.Error("EndedByGuest is true for a VM that has just started")
			}
			if p, err := os.FindProcess(m.PID()); err != nil || p.Kill() != nil {
				t.Fatalf("failed to kill QEMU: %v", err)
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := m.Wait(ctx); err != nil {
			t.Fatal(err)
		}
		if m.EndedByGuest() != (name == "off") {
			t.Errorf("%s: EndedByGuest() = %v, want %v", name, m.EndedByGuest(), name == "off")
		}
		_, _ = m.Status(t.Context()) // the monitor cannot reconnect, but the cause is remembered
		if m.EndedByGuest() != (name == "off") {
			t.Errorf("%s: EndedByGuest() changed after Status, want still %v", name, name == "off")
		}
	}
}

// booting is a VM whose disk has this code in its boot sector.
func booting(t *testing.T, name string, code []byte) lab {
	t.Helper()
	sector := make([]byte, 512)
	copy(sector, code)
	copy(sector[510:], []byte{0x55, 0xaa})
	root := t.TempDir()
	image := filepath.Join(root, "image.raw")
	if err := os.WriteFile(image, sector, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := vm.Create(t.Context(), root, vm.Spec{Name: name, MemoryMiB: 64, CPUs: 1, Image: image, DiskSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	return lab{settings: s, folder: filepath.Join(root, name)}
}
