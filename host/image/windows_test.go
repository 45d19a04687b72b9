package image

import "testing"

func TestLooksLikeWindows(t *testing.T) {
	for name, c := range map[string]struct {
		active, kind byte
		gpt          string
		want         bool
	}{
		"MBR":       {activePartition, 0x07, "", true},
		"data disk": {0, 0x07, "", false},
		"Linux":     {activePartition, 0x83, "", false},
		"GPT":       {0, 0xee, microsoftReservedType, true},
		"both":      {0, 0xee, microsoftReservedType + linuxDataType, false},
	} {
		head := make([]byte, 4*sector)
		copy(head[mbrTable:], []byte{c.active, 0, 0, 0, c.kind, 0, 0, 0, 1, 0, 0, 0, 1})
		copy(head[sector-2:], "\x55\xaa")
		copy(head[2*sector:], c.gpt)
		if got := LooksLikeWindows(head); got != c.want {
			t.Errorf("%s: LooksLikeWindows = %t, want %t", name, got, c.want)
		}
	}
}
