// Package appliance parses other programs' descriptions of virtual machines into a Machine: OVF (VMware,
// VirtualBox and others), VMX (VMware) and libvirt's domain XML.
//
// It does no I/O: the caller passes the text, and decides which of the files that a description names may be
// opened. Descriptions are untrusted, so their size is limited, and no name in them is used as a path until
// the caller has validated it.
package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// MaxText is the largest description that is read, in bytes. Those of VirtualBox contain its
// complete settings, which is about 20 kB.
const MaxText = 4 << 20

// Limits on the values accepted from a description. This cluster's own limits are lower.
const (
	maxItems = 1000      // devices, files or keys
	maxMiB   = 1 << 30   // of memory
	maxWord  = 4096      // bytes of a name or a path
	maxSize  = 1<<62 - 1 // of a disk, in bytes
)

// ErrUnknown means that a text is not a VM description in a supported format.
var ErrUnknown = errors.New("it is not an OVF, VMX or libvirt description of a virtual machine")

// Guest systems, as the settings of a VM call them.
const (
	Linux   = "linux"
	Windows = "windows"
	Other   = "other"
)

// Machine is a VM as a description defines it. Values that the description omits are empty.
type Machine struct {
	// Source is the program or format that described the VM, as people call it.
	Source string
	Name   string
	// UUID is the serial number that the guest sees, as xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx.
	UUID        string
	Description string
	MemoryMiB   int64
	// CPUs is the number of vCPUs, and Sockets the number of CPU sockets.
	CPUs, Sockets int
	// System is Linux, Windows or Other.
	System string
	// UEFI is set if the firmware is UEFI and not a BIOS.
	UEFI, SecureBoot, TPM bool
	// LocalClock is set if the hardware clock shows local time.
	LocalClock bool
	// Disks are in boot order.
	Disks []Disk
	Cards []Card
	// Left lists what cannot be imported, with the consequence if it is not obvious.
	Left []string
}

// Disk is a hard disk of a VM.
type Disk struct {
	// File is the disk's image as the description names it: a file next to the description, or a path on the
	// source host. It is empty if the disk has no image yet.
	File string
	// Size is the virtual size according to the description, in bytes.
	Size int64
	// Bus is virtio or scsi if the guest had one of QEMU's virtio drivers for it, otherwise empty.
	Bus string
	// Packed is how the image is compressed within an appliance, such as gzip.
	Packed string
}

// Card is a NIC.
type Card struct {
	// Network is the name of its network, MAC its address; each may be empty.
	Network, MAC string
	// VirtIO is set if the guest had a virtio driver for it.
	VirtIO bool
	// VLAN is the tag of its frames, 0: none.
	VLAN int
}

// Parse parses a description in any supported format.
func Parse(text []byte) (Machine, error) {
	if len(text) > MaxText {
		return Machine{}, fmt.Errorf("the description has %d bytes; at most %d are read", len(text), MaxText)
	}
	text = decode(text)
	m, err := Machine{}, ErrUnknown
	switch {
	case bytes.HasPrefix(bytes.TrimSpace(text), []byte("<")):
		m, err = parseXML(text)
	case isVMX(text):
		m, err = parseVMX(text)
	}
	if err != nil {
		return Machine{}, err
	}
	return m.checked()
}

// checked rejects impossible values, so that callers can safely calculate with the rest.
func (m Machine) checked() (Machine, error) {
	words := []string{m.Name, m.UUID}
	for _, d := range m.Disks {
		words = append(words, d.File, d.Packed)
		if d.Size < 0 || d.Size > maxSize {
			return Machine{}, fmt.Errorf("the disk %q has an impossible size of %d bytes", d.File, d.Size)
		}
	}
	for _, c := range m.Cards {
		words = append(words, c.Network, c.MAC)
	}
	for _, w := range words {
		if len(w) > maxWord || strings.ContainsRune(w, 0) {
			return Machine{}, fmt.Errorf("the description has a name of %d bytes, or one with a zero byte: %.40q", len(w), w)
		}
	}
	if m.MemoryMiB < 0 || m.MemoryMiB > maxMiB || m.CPUs < 0 || m.Sockets < 0 || len(m.Disks)+len(m.Cards) > maxItems {
		return Machine{}, fmt.Errorf("the description has impossible numbers: %d MiB of memory, %d vCPUs, %d disks, %d NICs",
			m.MemoryMiB, m.CPUs, len(m.Disks), len(m.Cards))
	}
	if m.Sockets > 0 && (m.CPUs == 0 || m.CPUs%m.Sockets != 0) {
		m.Sockets = 0
	}
	return m, nil
}

// leave records, once, an item that is not imported.
func (m *Machine) leave(format string, a ...any) {
	if text := fmt.Sprintf(format, a...); len(m.Left) < maxItems && !slices.Contains(m.Left, text) {
		m.Left = append(m.Left, text)
	}
}

// leaveTPM records that the TPM's contents, which belong to the former host, are not imported.
func (m *Machine) leaveTPM() {
	m.TPM = true
	m.leave("the contents of its TPM: the VM gets an empty one. If BitLocker or the like encrypts a disk, it asks for the recovery key")
}

// Base is the last part of a path as Linux or Windows writes it.
func Base(path string) string {
	return path[strings.LastIndexAny(path, `/\`)+1:]
}

// systemOf recognises a guest system by the name that a program has for it.
func systemOf(name string) string {
	name = strings.ToLower(name)
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
	}
	switch {
	case name == "":
		return ""
	case strings.HasPrefix(name, "win"), has("windows", "microsoft", "/win/"):
		return Windows
	case has("linux", "ubuntu", "debian", "centos", "rhel", "redhat", "fedora", "suse", "sles", "rocky", "alma", "oracle", "amazon", "photon",
		"coreos", "arch", "gentoo", "mandr", "astra", "altlinux"):
		return Linux
	}
	return Other
}
