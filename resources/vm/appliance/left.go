package appliance

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// namesPerLine is how many devices or settings share a line of Machine.Left.
const namesPerLine = 12

// leave records, once, an item that is not imported.
func (m *draft) leave(format string, a ...any) {
	text := clip(fmt.Sprintf(format, a...), maxWord)
	if len(m.Left) == maxItems-1 {
		text = "more than can be listed"
	}
	if len(m.Left) < maxItems && !slices.Contains(m.Left, text) {
		m.Left = append(m.Left, text)
	}
}

// leaveDevice records a device that the VM does not get.
func (m *draft) leaveDevice(name string) {
	m.devices = append(m.devices, strconv.Quote(clip(name, 80)))
}

// leaveSettings records settings by their names. Their values are not shown, because some are passwords.
func (m *draft) leaveSettings(names ...string) {
	for _, name := range names {
		m.settings = append(m.settings, clip(name, 120))
	}
}

// listRemaining moves the devices and settings to the end of Left, after the items that have a consequence.
func (m *draft) listRemaining() {
	for i, names := range [][]string{m.devices, m.settings} {
		slices.Sort(names)
		for line := range slices.Chunk(slices.Compact(names), namesPerLine) {
			noun := []string{"device", "setting"}[i]
			if len(line) > 1 {
				noun += "s"
			}
			m.leave("the %s %s", noun, strings.Join(line, ", "))
		}
	}
}

func clip(text string, most int) string {
	if len(text) > most {
		text = text[:most] + "..."
	}
	return strings.ToValidUTF8(text, "")
}

// leaveTPM records that the TPM's contents, which belong to the former host, are not imported.
func (m *draft) leaveTPM() {
	m.TPM = true
	m.leave("the contents of its TPM: the VM gets an empty one. If BitLocker or the like encrypts a disk, it asks for the recovery key")
}

func (m *draft) leaveVariables() {
	m.leave("the variables of its UEFI firmware, such as boot entries and its own keys for Secure Boot")
}

func (m *draft) leaveMedium(file string) {
	m.leave("the ISO image %q in its CD drive: upload it with `clusterctl media add`, and insert it", file)
}

func (m *draft) leaveSharing(disk string) {
	m.leave("the sharing of the disk %q with other VMs: this VM gets its own copy, so a cluster of guests cannot use it", disk)
}

func (m *draft) leaveWriteProtection(disk string) {
	m.leave("that the guest's writes to the disk %q were refused or discarded: they are kept now", disk)
}

func (m *draft) leaveThreads(threads int64) {
	if threads > 1 {
		m.leave("its %d threads per core: each vCPU is a core", threads)
	}
}

// addCard adds a NIC that was of the given model.
func (m *draft) addCard(c Card, model string, connected bool) {
	c.VirtIO = isVirtIO(model)
	m.Cards = append(m.Cards, c)
	if model != "" && !c.VirtIO && !strings.EqualFold(model, "e1000e") {
		m.leave("the model %q of NIC %d: the guest finds a new NIC, and may need its IP settings again", model, len(m.Cards))
	}
	if !connected {
		m.leave("that NIC %d on %q was disconnected: it is connected now. If it must not be, use `clusterctl vm nic remove` before the start",
			len(m.Cards), c.Network)
	}
}

func isVirtIO(model string) bool { return strings.Contains(strings.ToLower(model), "virtio") }
