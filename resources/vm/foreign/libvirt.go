package foreign

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// domainBookkeeping matches what libvirt notes about the former host and about the addresses of devices, and the features that every
// VM has here.
var domainBookkeeping = regexp.MustCompile(`^(@type|resource(/partition)?|vcpu/@placement|features/(acpi|apic|pae)|cpu/@(check|match)|` +
	`os/loader/@(readonly|format)|os/nvram/@.*|devices/emulator|devices/\w+/(alias|address)(/@.*)?|devices/disk/driver/@name|` +
	`devices/disk/source/@(index|pool)|devices/interface/(target(/@dev)?|source/@portid)|` +
	`devices/controller/(@index|@model|(model|target)(/@.*)?)|devices/(serial|console|channel)/(@tty|(source|target(/model)?)(/@.*)?)|` +
	`devices/graphics/(@(port|autoport|listen)|listen(/@.*)?)|devices/video/model/@primary|devices/rng/backend(/@model)?|devices/audio/@id)$`)

// parseDomain parses libvirt's description of a VM ("Domain XML format" of its documentation).
func parseDomain(d *element) (draft, error) {
	m := draft{Source: "libvirt", Name: d.value("name")}
	if arch := d.child("os", "type").attr("arch"); arch != "" && arch != "x86_64" && arch != "i686" {
		return m, errArchitecture(arch)
	}
	if kind := d.value("os", "type"); kind != "" && kind != "hvm" {
		return m, fmt.Errorf("the VM is a container or paravirtualised (%.40q), and only complete virtual machines (hvm) can be imported", kind)
	}
	m.Description = strings.TrimSpace(d.value("title") + "\n" + d.value("description"))
	m.setUUID(cmp.Or(d.value("hwuuid"), d.value("uuid")), false)
	m.System = systemOf(d.child("metadata", "libosinfo", "os").attr("id"))
	if m.System == "" && d.child("features", "hyperv") != nil {
		m.System = Windows
	}
	if m.System == Windows {
		d.child("features", "hyperv").settle() // every Windows VM gets the enlightenments
	}
	if number(d.attr("id")) > 0 {
		m.leaveFirst("what it had not yet written to its disks, unless it was shut down after `virsh dumpxml`: it was running then")
	}
	if err := cmp.Or(addDomainMemory(&m, d), addDomainCPUs(&m, d)); err != nil {
		return m, err
	}
	addDomainFirmware(&m, d.child("os"))
	if m.SecureBoot {
		d.child("features", "smm").settle() // Secure Boot implies it
	}
	addDomainClock(&m, d.child("clock"))
	if err := addDomainDevices(&m, d); err != nil {
		return m, err
	}
	d.child("features")
	m.leaveSettings(d.unread("", domainBookkeeping)...)
	return m, nil
}

func addDomainMemory(m *draft, d *element) (err error) {
	size := func(e *element) (int64, error) { return mibOf(e.value(), cmp.Or(e.attr("unit"), "KiB")) }
	if m.MemoryMiB, err = size(d.child("memory")); err != nil {
		return err
	}
	current, err := size(d.child("currentMemory"))
	if m.MemoryMiB = cmp.Or(m.MemoryMiB, current); current != 0 && current < m.MemoryMiB {
		m.leaveAbout(AboutMemory, "the balloon that limited its memory to %d MiB: it has all %d MiB", current, m.MemoryMiB)
	}
	return err
}

func addDomainCPUs(m *draft, d *element) error {
	var bad error
	count := func(what, text string, otherwise int) int {
		n, err := countOf(what, text, otherwise)
		bad = cmp.Or(bad, err)
		return n
	}
	cpu := d.child("cpu")
	perSocket := 0
	sockets := 1
	if t := cpu.child("topology"); t != nil {
		threads := count("threads", t.attr("threads"), 1)
		perSocket = count("cores", t.attr("cores"), 1) * threads * count("dies", t.attr("dies"), 1)
		sockets = count("sockets", t.attr("sockets"), 1)
		m.leaveThreads(int64(threads))
	}
	most := count("vcpu", d.value("vcpu"), max(1, min(sockets, maxItems)*min(perSocket, maxItems)))
	m.setCPUs(count("the current number of vCPUs", d.child("vcpu").attr("current"), most), perSocket)
	if m.CPUs < most {
		m.leave("the %d vCPUs that were offline: it has the other %d", most-m.CPUs, m.CPUs)
	}
	if model := cmp.Or(cpu.value("model"), cpu.attr("mode")); model != "" {
		cpu.child("model").settle()
		m.leaveCPUModel(model)
	}
	return bad
}

// enrolledKeys matches the names that distributions give to a template of variables with Microsoft's keys.
var enrolledKeys = regexp.MustCompile(`[._-](ms|secboot|secure)[._-]`)

// addDomainFirmware reads "BIOS bootloader". A firmware enforces Secure Boot only if it supports it and has keys enrolled (libvirt's
// knowledge base, "Secure Boot").
func addDomainFirmware(m *draft, os *element) {
	loader, nvram := os.child("loader"), os.child("nvram")
	code, template := strings.ToLower(Base(loader.value())), strings.ToLower(Base(nvram.attr("template")))
	kind, automatic := loader.attr("type"), os.attr("firmware")
	m.UEFI = automatic == "efi" || kind == "pflash" || strings.Contains(code, "ovmf") || strings.Contains(code, "edk2")
	if code != "" && !m.UEFI {
		m.leave("the firmware %q: the VM gets the standard BIOS", code)
	}
	supported, keys := loader.attr("secure"), ""
	for _, f := range os.child("firmware").all("feature") {
		switch name, enabled := f.attr("name"), f.attr("enabled"); name {
		case "secure-boot":
			supported = enabled
		case "enrolled-keys":
			keys = enabled
		default:
			m.leaveSettings("os/firmware/" + name)
		}
	}
	switch {
	case !m.UEFI, keys == "no", supported == "no":
	case keys == "yes":
		m.SecureBoot = true
	case template != "":
		m.SecureBoot = enrolledKeys.MatchString(template)
	case strings.Contains(code, ".ms."), strings.Contains(code, "-ms-"):
		m.SecureBoot = true
	case supported == "yes":
		m.SecureBoot = true
		m.leaveAbout(AboutSecureBoot,
			"whether keys for Secure Boot were enrolled, which the XML does not say: it is on, unless you add --secure-boot=false")
	case code == "":
		m.leaveAbout(AboutSecureBoot,
			"whether Secure Boot was on, which the XML leaves to the host: it is off, unless you add --secure-boot")
	}
	if nvram.settle() {
		m.leaveVariables()
	}
	if kernel := os.value("kernel"); kernel != "" {
		m.leave("the kernel %q, which the host started: the VM boots from its disk", kernel)
	}
	m.leaveChipset(os.child("type").attr("machine"))
}

// addDomainClock reads "Time keeping".
func addDomainClock(m *draft, clock *element) {
	switch offset := clock.attr("offset"); offset {
	case "", "utc":
	case "localtime":
		m.LocalClock = true
	case "timezone":
		m.LocalClock = true
		m.leaveTimeZone(clock.attr("timezone"))
	default:
		m.LocalClock = clock.attr("basis") == "localtime"
		if adjustment := clock.attr("adjustment"); adjustment != "0" {
			m.leave("the offset of its clock (%.20s %.20s): choose the clock with --clock", offset, adjustment)
		}
	}
}
