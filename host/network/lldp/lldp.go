// Package lldp learns from the switches' LLDP frames to which port each NIC is cabled. It sends nothing.
//
// systemd-networkd is no substitute: it listens only on the NICs that it already manages.
package lldp

import (
	"cmp"
	"encoding/binary"
	"net"
	"strings"
	"unicode"
)

// Port is what a switch says about one of its ports.
type Port struct {
	Switch, Name string
	// VLAN is that of untagged frames, or 0.
	VLAN       uint32
	Aggregated bool
}

// The types of TLVs, and the subtypes of IDs that are MAC addresses (IEEE Std 802.1AB-2005, 9.4.1, 9.5.2 and 9.5.3).
const (
	typeEnd             = 0
	typeChassisID       = 1
	typePortID          = 2
	typePortDescription = 4
	typeSystemName      = 5
	typeOrganization    = 127
	chassisMAC          = 4
	portMAC             = 3
)

// The OUI and the subtype of organizational TLVs. IEEE 802.1 and 802.3 each define one for link aggregation.
const (
	portVLAN       = "\x00\x80\xc2\x01"
	aggregation    = "\x00\x80\xc2\x07"
	oldAggregation = "\x00\x12\x0f\x03"
	isAggregated   = 1 << 1
)

// maxName limits a name in a message, in characters.
const maxName = 64

// parse reads an LLDPDU. Each TLV begins with 7 bits for its type and 9 for its length.
func parse(data []byte) (p Port, valid bool) {
	var chassis, portAddress, description string
	for len(data) >= 2 && data[0]>>1 != typeEnd {
		kind, end := data[0]>>1, 2+int(binary.BigEndian.Uint16(data)&0x1ff)
		if end > len(data) {
			return Port{}, false
		}
		value := data[2:end]
		data = data[end:]
		switch {
		case len(value) == 0:
		case kind == typeChassisID && value[0] == chassisMAC && len(value) == 7:
			chassis = net.HardwareAddr(value[1:]).String()
		case kind == typeChassisID:
			chassis = printable(value[1:])
		case kind == typePortID && value[0] == portMAC && len(value) == 7:
			portAddress = net.HardwareAddr(value[1:]).String()
		case kind == typePortID:
			p.Name = printable(value[1:])
		case kind == typePortDescription:
			description = printable(value)
		case kind == typeSystemName:
			p.Switch = printable(value)
		case kind != typeOrganization || len(value) < 6:
		case string(value[:4]) == portVLAN:
			p.VLAN = uint32(binary.BigEndian.Uint16(value[4:]))
		case string(value[:4]) == aggregation || string(value[:4]) == oldAggregation:
			p.Aggregated = value[4]&isAggregated != 0
		}
	}
	p.Switch = cmp.Or(p.Switch, chassis)
	p.Name = cmp.Or(p.Name, description, portAddress)
	return p, p.Switch != "" && p.Name != ""
}

// printable makes a name from the network safe for a terminal.
func printable(value []byte) string {
	var kept []rune
	for _, r := range string(value) {
		if unicode.IsPrint(r) && len(kept) < maxName {
			kept = append(kept, r)
		}
	}
	return strings.TrimSpace(string(kept))
}
