package charset

import (
	"regexp"
	"strings"
	"testing"
)

var declaration = regexp.MustCompile(`<(.*)>`)

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, text, want string }{
		{"windows-949-2000", "\xc7\xd1", "한"},
		{"windows-936-2000", "\xd6\xd0", "中"},
		{"ibm-943_P15A-2003", "\x83\x7c", "ポ"},
		{"Shift_JIS", "\x83\x7c", "ポ"},
		{"CP1251", "\xc6", "Ж"},
		{"UTF-8", "Ж", "Ж"},
		{"UTF-16", "Ж", "Ж"},
		{"klingon", "plain", ""},
		{"klingon", "\xc6", ""},
	} {
		got, err := Decode([]byte("<"+c.name+">"+c.text), declaration)
		if text := strings.TrimPrefix(string(got), "<"+c.name+">"); text != c.want || (err != nil) != (c.want == "") {
			t.Errorf("Decode of %q in %s = %q, %v; want %q", c.text, c.name, got, err, c.want)
		}
	}
}

func TestByteOrderMarkOverridesTheDeclaration(t *testing.T) {
	if got, err := Decode([]byte("\ufeff<cp1251>Ж"), declaration); string(got) != "<cp1251>Ж" || err != nil {
		t.Errorf("Decode = %q, %v; want the text as UTF-8, without the mark", got, err)
	}
}
