package vmimport

import (
	"slices"
	"strings"
	"uuid"

	"quorate/cluster/api/apipb"
	"quorate/internal/catalog"
	"quorate/resources/vm"
	"quorate/resources/vm/foreign"
)

// isKeep reports whether the caller leaves a MAC address, a VLAN or the UUID as the files have it.
func isKeep(text string) bool {
	text = strings.TrimSpace(text)
	return text == "" || strings.EqualFold(text, "keep")
}

func isNew(text string) bool { return strings.EqualFold(strings.TrimSpace(text), "new") }

func overrideUUID(m *foreign.Machine, text string) error {
	switch id, err := uuid.Parse(strings.TrimSpace(text)); {
	case isKeep(text):
		return nil
	case isNew(text):
		m.UUID = ""
	case err != nil, id == uuid.Nil():
		return catalog.ImportUUIDInvalid.Err(text)
	default:
		m.UUID = id.String()
	}
	m.DropRemarks(foreign.AboutUUID)
	return nil
}

// overrideMACs applies the caller's addresses to the NICs in their order.
func overrideMACs(cards []foreign.Card, macs []string) error {
	if len(macs) > len(cards) {
		return catalog.MoreMACsThanNICs.Err(len(macs), len(cards))
	}
	var given []string
	for i, text := range macs {
		if isKeep(text) {
			continue
		}
		cards[i].MAC = vm.UnicastMAC(text)
		if cards[i].MAC == "" && !isNew(text) {
			return catalog.ImportMACInvalid.Err(text)
		}
		given = append(given, cards[i].MAC)
	}
	used := map[string]bool{}
	for _, c := range cards {
		mac := vm.UnicastMAC(c.MAC)
		if used[mac] && slices.Contains(given, mac) {
			return catalog.ImportMACTwice.Err(mac)
		}
		used[mac] = mac != ""
	}
	return nil
}

// leaveUndescribed reports what a VM loses that is imported from its disks alone, except what the caller has stated.
func leaveUndescribed(m *foreign.Machine, r *apipb.VmImportRequest) {
	var lost []string
	add := func(isLost bool, what string) {
		if isLost {
			lost = append(lost, what)
		}
	}
	add(len(r.Macs) == 0, "its MAC addresses (--mac)")
	add(len(r.Vlans) == 0, "its VLANs (--vlan)")
	add(r.Uuid == "", "its UUID (--uuid)")
	add(m.UEFI && (r.Hardware == nil || r.Hardware.SecureBoot == nil), "Secure Boot (--secure-boot)")
	add(m.UEFI && (r.Hardware == nil || r.Hardware.Tpm == nil), "a TPM (--tpm)")
	if m.TPM {
		m.Left = slices.Concat([]string{foreign.EmptyTPM}, m.Left)
	}
	if len(lost) > 0 {
		m.Left = append(m.Left, "what disks alone do not record: "+strings.Join(lost, ", "))
	}
}
