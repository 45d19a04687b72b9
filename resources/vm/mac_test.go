package vm

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"unicode/utf16"

	"pgregory.net/rapid"
)

func TestMACAddressNotations(t *testing.T) {
	const want = "52:54:00:0c:34:5f"
	text, err := sound().Encode()
	if err != nil {
		t.Fatal(err)
	}
	_, mac, _ := strings.Cut(string(text), "mac: ")
	mac, _, _ = strings.Cut(mac, "\n")
	for _, typed := range []string{
		want, "52:54:00:0C:34:5F", "52-54-00-0c-34-5f", "5254.000c.345f", "5254-000C-345F", "5254000c345f", "525400-0c345f", "52:54:0:c:34:5f",
		" 52 54 00 0c 34 5f ",
	} {
		s, err := Parse([]byte(strings.Replace(string(text), mac, `"`+typed+`"`, 1)))
		if err != nil || s.Networks[0].MAC != want {
			t.Errorf("Parse with the MAC %q = %+v, %v; want %s", typed, s.Networks, err, want)
		}
	}
	for _, typed := range []string{
		"", "52:54:00:0c:34", "5254000c345", "525400000c345f", "52:54:00:0c:34:5g", "52:54:00:0c:34:055", "53:54:00:0c:34:5f",
	} {
		if s, err := Parse([]byte(strings.Replace(string(text), mac, `"`+typed+`"`, 1))); err == nil ||
			!strings.Contains(err.Error(), "52:54:00:12:34:56") {
			t.Errorf("Parse with the MAC address %q = %+v, %v; want an error with an example address", typed, s.Networks, err)
		}
	}
	// Unquoted numbers are still parsed as text.
	if s, err := Parse([]byte(strings.Replace(string(text), mac, "525400123456", 1))); err != nil || s.Networks[0].MAC != "52:54:00:12:34:56" {
		t.Errorf("Parse with an unquoted MAC = %+v, %v; want 52:54:00:12:34:56", s.Networks, err)
	}
}

// TestSettingsAsPeopleSaveThem checks that settings load if they were saved by a Windows editor, with
// hand-typed keys.
func TestSettingsAsPeopleSaveThem(t *testing.T) {
	want := sound()
	text, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	typed := "\ufeff" + strings.NewReplacer("memory_mib", "Memory-MiB", "cpus", "CPUs", "\n", "\r\n").Replace(string(text))
	var wide []byte
	for _, u := range utf16.Encode([]rune(typed)) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for _, file := range [][]byte{[]byte(typed), wide} {
		if got, err := Parse(file); err != nil || got.MemoryMiB != want.MemoryMiB || got.CPUs != want.CPUs || got.UUID != want.UUID {
			t.Errorf("Parse = %+v, %v; want %+v", got, err, want)
		}
	}
	if _, err := Parse([]byte(strings.Replace(string(text), "memory_mib", "memry_mib", 1))); err == nil ||
		!strings.Contains(err.Error(), "did you mean memory_mib?") {
		t.Errorf("Parse with a misspelt key = %v, want a suggestion", err)
	}
}

// TestEveryAddressInEveryNotation checks that all notations of a MAC address parse to the same address.
func TestEveryAddressInEveryNotation(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := rapid.SliceOfN(rapid.Byte(), 6, 6).Draw(t, "address")
		want := net.HardwareAddr(b).String()
		size := rapid.SampledFrom([]int{1, 2, 3, 6}).Draw(t, "bytes in a group")
		var groups []string
		for i := 0; i < 6; i += size {
			groups = append(groups, fmt.Sprintf("%x", b[i:i+size]))
		}
		typed := strings.Join(groups, rapid.SampledFrom([]string{":", "-", ".", " "}).Draw(t, "separator"))
		if got := readMAC(strings.ToUpper(typed)); got != want {
			t.Fatalf("%q is %q, want %q", typed, got, want)
		}
	})
}
