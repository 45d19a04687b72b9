package lldp

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func tlv(kind int, value string) string {
	return string([]byte{byte(kind<<1 | len(value)>>8), byte(len(value))}) + value
}

func TestPortsAreReadAmongUnknownTLVs(t *testing.T) {
	random := rand.New(rand.NewPCG(802, 1))
	for range 500 {
		want := Port{fmt.Sprint("core", random.Int()), fmt.Sprint("Gi1/0/", random.IntN(48)), random.Uint32N(4095), random.IntN(2) == 0}
		parts := []string{
			tlv(1, "\x04abcdef"), tlv(2, "\x05"+want.Name), tlv(4, "to a server"), tlv(5, want.Switch),
			tlv(6, strings.Repeat("x", random.IntN(512))),
			tlv(127, "\x00\x80\xc2\x01"+string([]byte{byte(want.VLAN >> 8), byte(want.VLAN)})),
			tlv(127, "\x00\x12\x0f\x03"+map[bool]string{true: "\x03", false: "\x01"}[want.Aggregated]+"\x00\x00\x00\x07"),
		}
		random.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		frame := strings.Join(parts, "")
		if got, valid := parse([]byte(frame + "\x00\x00padding")); !valid || got != want {
			t.Fatalf("%q is read as %+v (%v), want %+v", frame, got, valid, want)
		}
		if got, valid := parse([]byte(frame + tlv(5, "cut")[:3])); valid {
			t.Fatalf("a frame that is cut off is read as %+v", got)
		}
	}
}

func TestSwitchWithoutNames(t *testing.T) {
	got, _ := parse([]byte(tlv(1, "\x04abcdef") + tlv(2, "\x03abcdeg") + tlv(4, "Port 7")))
	if want := (Port{Switch: "61:62:63:64:65:66", Name: "Port 7"}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(tlv(1, "\x07\x1b[2J\xff") + tlv(2, "\x05a\nb"+strings.Repeat("c", 200))))
	f.Fuzz(func(t *testing.T, frame []byte) {
		port, _ := parse(frame)
		for _, name := range []string{port.Switch, port.Name} {
			if !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) || utf8.RuneCountInString(name) > maxName {
				t.Errorf("the name %q does not fit into a message", name)
			}
		}
	})
}
