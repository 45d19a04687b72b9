package vm

import "strings"

// A VM gets the newest revision of the hardware at each boot, and keeps it until it is off: the target of a migration and
// a resumed VM must have the devices of the source.
const (
	// revisionTuned has NICs with several queues and only offloads that every kernel has, more USB
	// ports, no sleep states, more paravirtual CPU features, and timers that suit Windows.
	revisionTuned = 1
	// revisionBalloon has a balloon device, through which the guest reports its memory.
	revisionBalloon = 2
	newestRevision  = revisionBalloon
)

func (s Settings) tuned() bool { return s.Revision >= revisionTuned }

// hasWindowsTimers reports whether the VM has no HPET, whose emulation is costly, and a clock that repeats lost
// interrupts, because Windows keeps time by counting them (driftfix in QEMU's qemu-options.hx).
func (s Settings) hasWindowsTimers() bool { return s.tuned() && s.OS == "windows" }

// machineOptions returns what follows the type in -machine, apart from the firmware.
func (s Settings) machineOptions() string {
	options := ",dump-guest-core=off" // a core dump of QEMU must not disclose the guest's memory, nor fill the system disk
	if s.hasWindowsTimers() {
		options += ",hpet=off"
	}
	return options
}

// sleepArgs removes the sleep states S3 and S4 from the ACPI tables. A guest that sleeps serves nobody.
func (s Settings) sleepArgs() []string {
	if !s.tuned() {
		return nil
	}
	chipset := "ICH9-LPC"
	if !strings.Contains(s.MachineType, "q35") {
		chipset = "PIIX4_PM"
	}
	return []string{"-global", chipset + ".disable_s3=1", "-global", chipset + ".disable_s4=1"}
}
