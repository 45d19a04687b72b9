package vm

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A VM gets the newest revision of the hardware at each boot, and keeps it until it is off: the target of a migration and
// a resumed VM must have the devices of the source.
const (
	// revisionTuned has NICs with several queues and only offloads that every kernel has, more USB
	// ports, no sleep states, more paravirtual CPU features, and timers that suit Windows.
	revisionTuned  = 1
	newestRevision = revisionTuned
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

// kernelOffloads are the offloads of virtio NICs that newer machine types offer if the node's kernel has them
// (virtio_net_get_features in hw/net/virtio-net.c, and hw_compat_8_1 and hw_compat_10_1 in hw/core/machine.c of QEMU). A guest
// that uses them cannot migrate to a node with an older kernel. An older QEMU refuses their names, so they are switched off
// only from the version of the machine type on that proves a QEMU which knows them.
var kernelOffloads = []struct {
	names         []string
	since, redHat []int // nil: no such type is known
}{
	{names: []string{"host_uso", "guest_uso4", "guest_uso6"}, since: []int{8, 2}, redHat: []int{9, 4}},
	{names: []string{"host_tunnel", "host_tunnel_csum", "guest_tunnel", "guest_tunnel_csum"}, since: []int{10, 2}},
}

var versionedType = regexp.MustCompile(`-(rhel)?(\d+)\.(\d+)`)

// offloadOptions switches the kernelOffloads of a virtio NIC off.
func (s Settings) offloadOptions() string {
	match := versionedType.FindStringSubmatch(s.MachineType)
	if !s.tuned() || match == nil {
		return ""
	}
	major, _ := strconv.Atoi(match[2])
	minor, _ := strconv.Atoi(match[3])
	var options strings.Builder
	for _, offload := range kernelOffloads {
		since := offload.since
		if match[1] != "" {
			since = offload.redHat
		}
		if since == nil || slices.Compare([]int{major, minor}, since) < 0 {
			continue
		}
		for _, name := range offload.names {
			fmt.Fprintf(&options, ",%s=off", name)
		}
	}
	return options.String()
}
