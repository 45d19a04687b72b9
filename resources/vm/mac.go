package vm

import (
	"net"
	"strings"
)

// UnicastMAC returns a MAC address in QEMU's notation, or "" if the text is not an address that a NIC can have.
func UnicastMAC(text string) string {
	address, err := net.ParseMAC(readMAC(text))
	if err != nil || len(address) != 6 || address[0]&1 != 0 || [6]byte(address) == [6]byte{} {
		return ""
	}
	return address.String()
}

// readMAC converts a MAC address from the usual notations to QEMU's, 52:54:00:12:34:56. Other text is
// returned unchanged.
func readMAC(text string) string {
	groups := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(":-. ", r) })
	if n := len(groups); n != 1 && n != 2 && n != 3 && n != 6 {
		return text
	}
	var digits strings.Builder
	for _, group := range groups {
		digits.WriteString(strings.Repeat("0", max(0, 12/len(groups)-len(group))) + strings.ToLower(group)) // 0:c:29:1:2:3 has no leading zeros
	}
	if len(digits.String()) != 12 || strings.Trim(digits.String(), "0123456789abcdef") != "" || len(groups) == 1 && len(groups[0]) != 12 {
		return text
	}
	var pairs []string
	for i := 0; i < 12; i += 2 {
		pairs = append(pairs, digits.String()[i:i+2])
	}
	return strings.Join(pairs, ":")
}
