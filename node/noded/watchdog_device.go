package noded

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// longestWatchdog limits the search for a timeout that a device accepts.
const longestWatchdog = 60 * time.Second

// watchdogDevice is a watchdog of the kernel: Documentation/watchdog/watchdog-api.rst.
type watchdogDevice struct{ f *os.File }

var _ Watchdog = watchdogDevice{}

// openWatchdog opens a watchdog device. From then on the timer runs until Disarm is called, even if the
// device is closed or the process exits.
func openWatchdog(path string) (Watchdog, error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	switch {
	case errors.Is(err, syscall.EBUSY):
		return nil, fmt.Errorf("%w: another program uses it, perhaps systemd (RuntimeWatchdogSec in system.conf)", err)
	case errors.Is(err, os.ErrNotExist):
		return nil, fmt.Errorf("%w: no watchdog driver is loaded", err)
	case err != nil:
		return nil, err
	}
	info, err := unix.IoctlGetWatchdogInfo(int(f.Fd()))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s is not a watchdog: %w", path, err), f.Close())
	}
	d := watchdogDevice{f}
	if why := unfitWatchdog(info, d.noWayOut()); why != nil {
		return nil, errors.Join(fmt.Errorf("%s is not usable: %w", path, why), d.Disarm())
	}
	return d, nil
}

// ipmiWatchdog is the name that ipmi_watchdog reports. It does not report its abilities, although
// it has the magic close (drivers/char/ipmi/ipmi_watchdog.c).
const ipmiWatchdog = "IPMI"

// unfitWatchdog returns an error if, according to its driver (WDIOC_GETSUPPORT), a device would not reset a
// node whose noded has exited or hangs.
func unfitWatchdog(info *unix.WatchdogInfo, noWayOut bool) error {
	driver := unix.ByteSliceToString(info.Identity[:])
	switch {
	case info.Options&unix.WDIOF_ALARMONLY != 0:
		return fmt.Errorf("its driver (%s) only raises an alarm and does not reset the server: load another driver", driver)
	case info.Options&unix.WDIOF_MAGICCLOSE == 0 && !noWayOut && driver != ipmiWatchdog:
		return fmt.Errorf("its driver (%s) has no magic close, so the watchdog stops when noded is killed: load it with nowayout=1, "+
			"or use another driver", driver)
	}
	return nil
}

// noWayOut reports whether the device keeps running when it is closed. /dev/watchdog is an alias of watchdog0
// with a different device number (Documentation/ABI/testing/sysfs-class-watchdog).
func (d watchdogDevice) noWayOut() bool {
	const misc, watchdogMinor = 10, 130 // MISC_MAJOR and WATCHDOG_MINOR of the kernel
	var st unix.Stat_t
	if err := unix.Fstat(int(d.f.Fd()), &st); err != nil {
		return false
	}
	at := fmt.Sprintf("/sys/dev/char/%d:%d", unix.Major(st.Rdev), unix.Minor(st.Rdev))
	if st.Rdev == unix.Mkdev(misc, watchdogMinor) {
		at = "/sys/class/watchdog/watchdog0"
	}
	b, err := os.ReadFile(at + "/nowayout")
	return err == nil && strings.TrimSpace(string(b)) == "1"
}

// SetTimeout implements Watchdog. If a device does not accept such a short time, it gets the
// shortest one that it accepts.
func (d watchdogDevice) SetTimeout(want time.Duration) (time.Duration, error) {
	fd := int(d.f.Fd())
	var err error
	for t := want.Truncate(time.Second); t <= longestWatchdog; t += time.Second {
		if err = unix.IoctlSetPointerInt(fd, unix.WDIOC_SETTIMEOUT, int(t/time.Second)); !errors.Is(err, syscall.EINVAL) {
			break
		}
	}
	if err != nil && !errors.Is(err, syscall.EOPNOTSUPP) && !errors.Is(err, syscall.ENOTTY) {
		return 0, fmt.Errorf("set the timeout of %s: %w", d.f.Name(), err)
	}
	is, err := unix.IoctlGetUint32(fd, unix.WDIOC_GETTIMEOUT)
	if err != nil {
		return 0, fmt.Errorf("read the timeout of %s: %w", d.f.Name(), err)
	}
	return max(time.Duration(is)*time.Second, time.Second), d.Pet()
}

// Pet implements Watchdog.
func (d watchdogDevice) Pet() error {
	if err := unix.IoctlWatchdogKeepalive(int(d.f.Fd())); err != nil {
		return fmt.Errorf("pet %s: %w", d.f.Name(), err)
	}
	return nil
}

// Disarm implements Watchdog, with the magic close. A device that was loaded with nowayout keeps running.
func (d watchdogDevice) Disarm() error {
	_, err := d.f.WriteString("V")
	return errors.Join(err, d.f.Close())
}
