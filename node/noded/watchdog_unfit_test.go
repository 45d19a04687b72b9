package noded

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestWatchdogThatWouldNotResetIsRefused checks that a watchdog that stops when noded is killed, or only
// raises an alarm, is refused. The flags are those of the kernel's drivers.
func TestWatchdogThatWouldNotResetIsRefused(t *testing.T) {
	const usual = unix.WDIOF_SETTIMEOUT | unix.WDIOF_KEEPALIVEPING
	for _, c := range []struct {
		driver   string
		options  uint32
		noWayOut bool
		want     string // empty if the device is accepted
	}{
		{"iTCO_wdt", usual | unix.WDIOF_MAGICCLOSE, false, ""},
		{"Software Watchdog", usual | unix.WDIOF_MAGICCLOSE, true, ""},
		{"IPMI", 0, false, ""},
		{"plain", usual, true, ""},
		{"plain", usual, false, "its driver (plain) has no magic close"},
		{"INTCAMT", usual | unix.WDIOF_ALARMONLY, false, "its driver (INTCAMT) only raises an alarm"},
		{"mlx-wdt-aux", usual | unix.WDIOF_MAGICCLOSE | unix.WDIOF_ALARMONLY, true, "only raises an alarm"},
	} {
		info := &unix.WatchdogInfo{Options: c.options}
		copy(info.Identity[:], c.driver)
		if err := unfitWatchdog(info, c.noWayOut); c.want == "" && err != nil ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s, nowayout %v: %v; want %q", c.driver, c.noWayOut, err, c.want)
		}
	}
}
