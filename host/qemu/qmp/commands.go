package qmp

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Version is a QEMU version.
type Version struct {
	QEMU struct {
		Major int `json:"major"`
		Minor int `json:"minor"`
		Micro int `json:"micro"`
	} `json:"qemu"`
	// Package is the distribution's own version, such as "Debian 1:7.2".
	Package string `json:"package"`
}

// String formats the version as in "7.2.22".
func (v Version) String() string {
	return fmt.Sprintf("%d.%d.%d", v.QEMU.Major, v.QEMU.Minor, v.QEMU.Micro)
}

// RunState is the run state of a QEMU VM (RunState in qapi/run-state.json).
type RunState string

// The run states that Quorate distinguishes.
const (
	RunStateRunning       RunState = "running"
	RunStatePaused        RunState = "paused"
	RunStatePrelaunch     RunState = "prelaunch"
	RunStateInMigrate     RunState = "inmigrate"
	RunStateFinishMigrate RunState = "finish-migrate"
	RunStatePostMigrate   RunState = "postmigrate"
	RunStateShutdown      RunState = "shutdown"
	RunStateIOError       RunState = "io-error"
	RunStateInternalError RunState = "internal-error"
	RunStateSuspended     RunState = "suspended"
)

// Status is the response to query-status.
type Status struct {
	Running bool     `json:"running"`
	Status  RunState `json:"status"`
}

// QueryStatus returns the VM's run state.
func (m *Monitor) QueryStatus(ctx context.Context) (Status, error) {
	var s Status
	err := m.Execute(ctx, "query-status", nil, &s)
	return s, err
}

// QueryVersion returns QEMU's version.
func (m *Monitor) QueryVersion(ctx context.Context) (Version, error) {
	var v Version
	err := m.Execute(ctx, "query-version", nil, &v)
	return v, err
}

// KVM says whether a VM runs on KVM, and whether its QEMU could.
type KVM struct {
	Enabled bool `json:"enabled"`
	Present bool `json:"present"`
}

// QueryKVM reports whether the VM runs on KVM.
func (m *Monitor) QueryKVM(ctx context.Context) (KVM, error) {
	var k KVM
	if v := m.Version().QEMU; v.Major < 11 { // query-kvm is deprecated from 11.0 on (qapi/accelerator.json)
		err := m.Execute(ctx, "query-kvm", nil, &k)
		return k, err
	}
	var accelerators struct {
		Enabled string   `json:"enabled"`
		Present []string `json:"present"`
	}
	err := m.Execute(ctx, "query-accelerators", nil, &accelerators)
	return KVM{Enabled: accelerators.Enabled == "kvm", Present: slices.Contains(accelerators.Present, "kvm")}, err
}

// LosesChanges reports whether this QEMU version can miss memory writes during a live migration, so that the
// VM arrives with stale pages and crashes or corrupts data. Without KVM, syncing the dirty bitmap did not
// reset the vCPUs' own dirty tracking, until "physmem: Fix migration dirty bitmap coherency with TCG memory
// access" of March 2024, in 9.0. Debian's 7.2 lacks the fix: most busy VMs arrived corrupted, even between
// two plain QEMU processes.
func (v Version) LosesChanges(k KVM) bool { return !k.Enabled && v.QEMU.Major < 9 }

// QueryName returns the name of the VM.
func (m *Monitor) QueryName(ctx context.Context) (string, error) {
	var n struct {
		Name string `json:"name"`
	}
	err := m.Execute(ctx, "query-name", nil, &n)
	return n.Name, err
}

// Cont resumes the VM. QEMU rejects it during a migration's switchover and while it waits for an incoming
// migration.
func (m *Monitor) Cont(ctx context.Context) error { return m.Execute(ctx, "cont", nil, nil) }

// Stop pauses the VM.
func (m *Monitor) Stop(ctx context.Context) error { return m.Execute(ctx, "stop", nil, nil) }

// Quit makes QEMU flush its disks and exit immediately.
func (m *Monitor) Quit(ctx context.Context) error { return m.Execute(ctx, "quit", nil, nil) }

// SystemPowerdown presses the VM's ACPI power button.
func (m *Monitor) SystemPowerdown(ctx context.Context) error {
	return m.Execute(ctx, "system_powerdown", nil, nil)
}

// SystemWakeup wakes a guest from the sleep state S3, in which it ignores Cont and the power button.
func (m *Monitor) SystemWakeup(ctx context.Context) error {
	return m.Execute(ctx, "system_wakeup", nil, nil)
}

// SystemReset resets the VM, like a reset button.
func (m *Monitor) SystemReset(ctx context.Context) error {
	return m.Execute(ctx, "system_reset", nil, nil)
}

// PortOpen reports whether a program in the guest has opened the port behind a character device. A reset
// closes the port.
func (m *Monitor) PortOpen(ctx context.Context, chardev string) (bool, error) {
	c, err := m.queryChardev(ctx, chardev)
	return c.Open, err
}

// SocketHeld reports whether a client is connected to the socket of a character device. QEMU encodes this in
// the device's filename (update_disconnected_filename in its chardev/char-socket.c).
func (m *Monitor) SocketHeld(ctx context.Context, chardev string) (bool, error) {
	c, err := m.queryChardev(ctx, chardev)
	return c.Filename != "" && !strings.HasPrefix(c.Filename, "disconnected:"), err
}

// chardevInfo is ChardevInfo of QEMU's qapi/char.json.
type chardevInfo struct {
	Label    string `json:"label"`
	Filename string `json:"filename"`
	Open     bool   `json:"frontend-open"`
}

func (m *Monitor) queryChardev(ctx context.Context, label string) (chardevInfo, error) {
	var all []chardevInfo
	err := m.Execute(ctx, "query-chardev", nil, &all)
	for _, c := range all {
		if c.Label == label {
			return c, err
		}
	}
	return chardevInfo{}, err
}

// Announce is the schedule on which a VM's NICs announce their new location to the switches. Times are in
// milliseconds.
type Announce struct {
	Initial int64 `json:"initial"`
	Max     int64 `json:"max"`
	Rounds  int64 `json:"rounds"`
	Step    int64 `json:"step"`
}

// AnnounceSelf starts the announcements, and returns before they are sent.
func (m *Monitor) AnnounceSelf(ctx context.Context, a Announce) error {
	return m.Execute(ctx, "announce-self", a, nil)
}

// Screendump makes QEMU write a PNG screenshot of the VM to a file. It requires QEMU 7.1.
func (m *Monitor) Screendump(ctx context.Context, filename string) error {
	return m.Execute(ctx, "screendump", map[string]any{"filename": filename, "format": "png"}, nil)
}

// SendKey presses keys at the same time, by their names in QKeyCode of qapi/ui.json, and releases them
// after a tenth of a second. It does not wait for that.
func (m *Monitor) SendKey(ctx context.Context, names []string) error {
	keys := make([]map[string]string, len(names))
	for i, name := range names {
		keys[i] = map[string]string{"type": "qcode", "data": name}
	}
	return m.Execute(ctx, "send-key", map[string]any{"keys": keys}, nil)
}
