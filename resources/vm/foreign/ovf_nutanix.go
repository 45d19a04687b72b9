package foreign

import (
	"cmp"
	"strings"
)

// collectNutanix adds the NtnxConfig elements below e to v, and reports whether there are any. Those of disks and NICs are reported.
func collectNutanix(m *draft, e *element, v keyValues) (found bool) {
	isDevice := typeOf(e) > ofMemory
	for _, config := range e.all("NtnxConfig") {
		found = true
		key, value := config.attr("key"), config.attr("value")
		if isDevice {
			m.leaveSettings(key)
		} else {
			v.set(m, key, value)
		}
	}
	for _, child := range e.children {
		if collectNutanix(m, child, v) {
			child.read = true
			found = true
		}
	}
	return found
}

// addNutanix reads the settings of Nutanix AHV. Nutanix does not document them: the keys are those of ApplyNtnxConfigs in Forklift.
func addNutanix(m *draft, v keyValues) error {
	m.Source = "Nutanix"
	m.SecureBoot = m.SecureBoot || isTrue(v.get("secure_boot"))
	if uefi := v.get("uefi_boot"); uefi != "" || m.SecureBoot {
		m.UEFI = isTrue(uefi) || m.SecureBoot
		m.FirmwareAssumed = false
	}
	if m.UEFI {
		m.leaveVariables()
	}
	if isTrue(v.get("vtpmenabled")) {
		m.leaveTPM()
	}
	if isTrue(v.get("hardware_virtualization")) {
		m.leaveNesting()
	}
	if zone := v.get("hardwareclocktimezone"); zone != "" {
		m.ClockAssumed = false
		m.LocalClock = !strings.EqualFold(Base(zone), "UTC")
		if m.LocalClock {
			m.leaveTimeZone(zone)
		}
	}
	m.leaveChipset(v.get("machinetype"))
	m.setBootOrder(strings.Split(v.get("boot_device_order"), ",")...)
	sockets, badSockets := countOf("num_sockets", v.get("num_sockets"), 0)
	cores, badCores := countOf("num_vcpus_per_socket", v.get("num_vcpus_per_socket"), 0)
	threads, badThreads := countOf("num_threads_per_core", v.get("num_threads_per_core"), 1)
	m.setCPUs(cmp.Or(sockets*cores*threads, m.CPUs), cores*threads)
	m.Sockets = cmp.Or(sockets, m.Sockets)
	m.leaveThreads(int64(threads))
	v.leaveOptions(m, "")
	return cmp.Or(badSockets, badCores, badThreads)
}
