package quantity

import "regexp"

var zeroPadded = regexp.MustCompile(`^([+-]?)0[0_]*([0-9][0-9_]*)$`)

// Unpad removes the leading zeros of a whole number, and returns any other text unchanged. Go's flags and YAML read a number with a
// leading zero as octal, so that VLAN 042 would be VLAN 34. An explicit base, as in 0x2a or 0o52, is no accident and keeps its value.
func Unpad(text string) string { return zeroPadded.ReplaceAllString(text, "$1$2") }
