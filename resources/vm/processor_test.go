package vm

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// TestRealCPUModels checks that querying a real QEMU for its CPU models works and leaves no files.
func TestRealCPUModels(t *testing.T) {
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not here; install Debian's qemu-system-x86")
	}
	h, err := NewHost(Options{RunDir: t.TempDir(), Accel: AccelTCG, QMPTimeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	p, err := h.Processor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, model := range []string{"qemu64", "x86-64-v2", "Nehalem"} {
		if missing, known := p.Models[model]; !known || len(missing) > 0 {
			t.Errorf("model %s: known = %v, lacks %v; want known and lacking nothing", model, known, missing)
		}
	}
	if missing, known := p.Models["Skylake-Server-noTSX-IBRS"]; !known || !slices.Contains(missing, "avx512f") {
		t.Errorf("emulated Skylake-Server: known = %v, lacks %v; want known and lacking avx512f", known, missing)
	}
	if !slices.Contains(p.Features, "aes") || slices.Contains(p.Features, "check") {
		t.Errorf("Features = %v, want aes and not check", p.Features)
	}
}

// TestLargeVMGetsEnoughAddressBits checks that a large VM gets enough physical address bits. QEMU's
// default is 40 bits, which is 1 TiB including all devices.
func TestLargeVMGetsEnoughAddressBits(t *testing.T) {
	const gib = 1 << 10
	for _, tc := range []struct {
		memoryMiB int64
		model     string
		accel     Accel
		marked    bool // the VM was started by a version that widens the address bits
		want      string
	}{
		{512 * gib, "EPYC", AccelKVM, true, "EPYC"},
		{948 * gib, "EPYC", AccelKVM, true, "EPYC"},
		{949 * gib, "EPYC", AccelKVM, true, "EPYC,host-phys-bits=on,host-phys-bits-limit=41"},
		{949 * gib, "EPYC", AccelKVM, false, "EPYC"},
		{1024 * gib, "EPYC", AccelKVM, true, "EPYC,host-phys-bits=on,host-phys-bits-limit=42"},
		{6144 * gib, "host,-avx2", AccelKVM, true, "host,-avx2,host-phys-bits=on,host-phys-bits-limit=43"},
		{2048 * gib, "EPYC,phys-bits=46", AccelKVM, true, "EPYC,phys-bits=46"},
		{2048 * gib, "EPYC", AccelTCG, true, "EPYC"},
	} {
		if got := (invocation{settings: Settings{CPUModel: tc.model, MemoryMiB: tc.memoryMiB, VHost: tc.marked}, accel: tc.accel}).cpu(); got !=
			tc.want {
			t.Errorf("%d MiB, %s: %s, want %s", tc.memoryMiB, tc.model, got, tc.want)
		}
	}
}

func TestRedHatsMachineTypesDoNotTakeTheHostsAddressBits(t *testing.T) {
	const rhel = "pc-q35-rhel9.4.0"
	for _, tc := range []struct {
		machineType, model string
		memoryMiB          int64
		want               string
	}{
		{rhel, "EPYC", 1024, "EPYC,host-phys-bits=off"},
		{rhel, "EPYC", 1 << 20, "EPYC,host-phys-bits=on,host-phys-bits-limit=42"},
		{rhel, "EPYC,host-phys-bits=on", 1024, "EPYC,host-phys-bits=on"},
		{rhel, "host", 1024, "host"},
		{DefaultMachineType, "EPYC", 1024, "EPYC"},
	} {
		s := Settings{MachineType: tc.machineType, CPUModel: tc.model, MemoryMiB: tc.memoryMiB}.ForBoot()
		s.Revision = 0 // its features have a test of their own
		if got := (invocation{settings: s, accel: AccelKVM}).cpu(); got != tc.want {
			t.Errorf("%+v: cpu() = %s, want %s", tc, got, tc.want)
		}
	}
	running := Settings{MachineType: rhel, CPUModel: "EPYC", MemoryMiB: 1024, VHost: true}
	if got := (invocation{settings: running, accel: AccelKVM}).cpu(); got != "EPYC" {
		t.Errorf("cpu() of a VM that an earlier version started = %s, want EPYC", got)
	}
}

// TestNICsUseVhostIfAvailable checks that NICs use vhost where it is available, and offer the same
// features where it is not.
func TestNICsUseVhostIfAvailable(t *testing.T) {
	there := filepath.Join(t.TempDir(), "vhost-net")
	if err := os.WriteFile(there, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name   string
		vhost  string
		marked bool
		accel  Accel
		netdev string
		device string
		files  int
	}{
		{"it can", there, true, AccelKVM, "tap,id=net0,fd=5,vhost=on,vhostfd=6", ",queue_reset=off", 4},
		{"it cannot", there + "-not", true, AccelKVM, "tap,id=net0,fd=5", ",queue_reset=off", 3},
		{"emulated", there, true, AccelTCG, "tap,id=net0,fd=5", ",queue_reset=off", 3},
		{"started by an earlier version", there, false, AccelKVM, "tap,id=net0,fd=5", "", 3},
	} {
		v := invocation{
			settings: Settings{Name: "web", CPUModel: "EPYC", VHost: tc.marked, Networks: []Network{{Name: "Clients", MAC: "52:54:00:00:00:01"}}},
			paths:    "/run/m", accel: tc.accel, taps: []*os.File{nil}, vhost: tc.vhost,
		}
		args, files := v.args()
		if !slices.Contains(args, tc.netdev) || !slices.Contains(args, "virtio-net-pci,netdev=net0,mac=52:54:00:00:00:01"+tc.device) ||
			len(files.open) != tc.files {
			t.Errorf("%s: args() = %d files, %q; want %d files, %q and a NIC with %q",
				tc.name, len(files.open), args, tc.files, tc.netdev, tc.device)
		}
	}
}

func TestCPUModelMayListFeatures(t *testing.T) {
	for _, tc := range []struct {
		model string
		accel Accel
		want  string
	}{
		{"x86-64-v2,-aes", AccelTCG, "qemu64,+aes,+cx16,+lahf-lm,+popcnt,+pni,+sse4.1,+sse4.2,+ssse3,-aes"},
		{"host", AccelTCG, "max"},
		{"host", AccelKVM, "host"},
		{"EPYC,-avx2", AccelKVM, "EPYC,-avx2"},
	} {
		if got := (invocation{settings: Settings{CPUModel: tc.model}, accel: tc.accel}).cpu(); got != tc.want {
			t.Errorf("%s on %s: %s, want %s", tc.model, tc.accel, got, tc.want)
		}
	}
}
