package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"quorate/resources/vm"
)

// TestSizeOf checks that sizeOf returns a file's size, and -1 for a missing file.
func TestSizeOf(t *testing.T) {
	there := filepath.Join(t.TempDir(), "install.iso")
	if err := os.WriteFile(there, []byte("medium"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int64{there: 6, there + "x": -1, there + "/x": -1} {
		if size, err := sizeOf(path); size != want || err != nil {
			t.Errorf("sizeOf(%s) = %d, %v, want %d, nil", path, size, err, want)
		}
	}
	if _, err := sizeOf("\x00"); err == nil {
		t.Error("sizeOf of an invalid path succeeded, want an error")
	}
}

// TestAwaitedReturnsOnCancel checks that Awaited returns although the file system hangs.
func TestAwaitedReturnsOnCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	release := make(chan struct{})
	defer close(release)
	if _, err := Awaited(ctx, func() (int64, error) { <-release; return 0, nil }); !errors.Is(err, context.Canceled) {
		t.Errorf("Awaited with a cancelled context = %v, want context.Canceled", err)
	}
}

// TestTypeOfNewMachines checks that a new VM gets a machine type that the node's QEMU supports.
func TestTypeOfNewMachines(t *testing.T) {
	for said, want := range map[string]string{
		"q35                  Standard PC (Q35 + ICH9, 2009) (alias of pc-q35-9.2)\n" +
			"pc-q35-7.2           Standard PC (Q35 + ICH9, 2009)": vm.DefaultMachineType,
		"q35                  RHEL-9.4.0 PC (Q35 + ICH9, 2009) (alias of pc-q35-rhel9.4.0)\n" +
			"pc-q35-rhel9.4.0     RHEL-9.4.0 PC": "pc-q35-rhel9.4.0",
	} {
		qemu := filepath.Join(t.TempDir(), "qemu-kvm")
		if err := os.WriteFile(qemu, []byte("#!/bin/sh\ncat <<END\nSupported machines are:\n"+said+"\nEND\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		if got := new(machineTypes).ForNew(t.Context(), qemu); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
