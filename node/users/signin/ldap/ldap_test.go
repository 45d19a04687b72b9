package ldap

import (
	"encoding/binary"
	"strconv"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

func TestServerURL(t *testing.T) {
	for typed, want := range map[string]string{
		" dc1 ": "ldaps://dc1", "dc1:389": "ldap://dc1:389", "LDAP://dc1/": "ldap://dc1", "fd00::1": "ldaps://[fd00::1]",
		"https://dc1": "", "ldaps://a:b@dc1": "", "ldap://dc1/dc=corp": "", "": "",
	} {
		if got, err := ServerURL(typed); got != want || (err == nil) != (want != "") {
			t.Errorf("ServerURL(%q) = %q, %v, want %q", typed, got, err, want)
		}
	}
}

// FuzzNamesStayValues checks that no name changes the structure of a filter.
func FuzzNamesStayValues(f *testing.F) {
	for _, name := range []string{"*", "a)(uid=*", `\2a`, "\x00", "Борис", "\xff"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		filter, err := ldap.CompileFilter(equals("uid", name))
		if err != nil || filter.Tag != ldap.FilterEqualityMatch || filter.Children[1].Data.String() != name {
			t.Errorf("the filter for %q is %s (error %v), want a comparison with that name", name, equals("uid", name), err)
		}
	})
}

// FuzzSID checks that the text of a SID has all of its bytes.
func FuzzSID(f *testing.F) {
	f.Add([]byte{1, 2, 0, 0, 0, 0, 0, 5, 32, 0, 0, 0, 32, 2, 0, 0}) // S-1-5-32-544
	f.Add([]byte{1, 3, 0, 0, 0, 0, 0, 5, 32})
	f.Fuzz(func(t *testing.T, raw []byte) {
		text, valid := sidText(raw)
		if !valid {
			return
		}
		parts := strings.Split(text, "-")[2:]
		authority, _ := strconv.ParseUint(parts[0], 10, 48)
		again := binary.BigEndian.AppendUint64(nil, 1<<56|uint64(len(parts)-1)<<48|authority)
		for _, part := range parts[1:] {
			n, _ := strconv.ParseUint(part, 10, 32)
			again = binary.LittleEndian.AppendUint32(again, uint32(n))
		}
		if string(again) != string(raw) {
			t.Errorf("sidText(%x) = %s, which is %x", raw, text, again)
		}
	})
}
