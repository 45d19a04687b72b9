package charset

import "testing"

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"windows-949-2000", "\xc7\xd1", "한"},
		{"windows-936-2000", "\xd6\xd0", "中"},
		{"ibm-943_P15A-2003", "\x83\x7c", "ポ"},
		{"Shift_JIS", "\x83\x7c", "ポ"},
		{"CP1251", "\xc6", "Ж"},
		{"UTF-8", "Ж", "Ж"},
		{"klingon", "plain", "plain"},
		{"klingon", "\xc6", ""},
	} {
		if got, err := Decode(c.name, []byte(c.text)); string(got) != c.want || (err != nil) != (c.want == "") {
			t.Errorf("Decode(%q, %q) = %q, %v; want %q", c.name, c.text, got, err, c.want)
		}
	}
}
