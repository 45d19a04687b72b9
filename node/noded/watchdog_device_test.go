package noded

import (
	"os"
	"strings"
	"testing"
	"time"

	"quorate/test/lab/scsivm"
)

// TestOverAKernelsWatchdog tests softdog in a VM, which is reset if the watchdog is not petted.
func TestOverAKernelsWatchdog(t *testing.T) {
	scsivm.Run(t, scsivm.Options{
		Test: "TestInsideAWatchedMachine", Paths: 1, Size: 1 << 20, MemoryMiB: 512, Limit: 4 * time.Minute, Modules: []string{"softdog"},
	})
}

// TestInsideAWatchedMachine checks that the VM survives while the device is petted and after it is disarmed.
// A device that was merely closed, as when noded is replaced, keeps running and can be reopened.
func TestInsideAWatchedMachine(t *testing.T) {
	scsivm.Inside(t)
	const device, timeout = "/dev/watchdog", 2 * time.Second
	runs := func(want string) {
		t.Helper()
		state, err := os.ReadFile("/sys/class/watchdog/watchdog0/state")
		if got := strings.TrimSpace(string(state)); err != nil || got != want {
			t.Errorf("watchdog state = %s, want %s: %v", got, want, err)
		}
	}
	open := func() Watchdog {
		t.Helper()
		w, err := openWatchdog(device)
		must(t, err)
		got, err := w.SetTimeout(timeout)
		if err != nil || got != timeout {
			t.Fatalf("watchdog timeout = %v, want %v: %v", got, timeout, err)
		}
		return w
	}
	w := open()
	runs("active")
	if _, err := openWatchdog(device); err == nil || !strings.Contains(err.Error(), "another program uses it") {
		t.Errorf("opening the watchdog twice = %v, want an error that it is in use", err)
	}
	for began := time.Now(); time.Since(began) < 2*timeout; time.Sleep(timeout / petsPerTimeout) {
		must(t, w.Pet())
	}
	must(t, w.(watchdogDevice).f.Close())
	runs("active")
	w = open()
	must(t, w.Disarm())
	runs("inactive")
	time.Sleep(2 * timeout) // an armed watchdog would reset the VM in this time
}
