package kit

import "testing"

func TestVisible(t *testing.T) {
	for text, want := range map[string]string{
		"login: \r\n\tGrüße\n":    "login: \n\tGrüße\n",
		"\x1b]0;title\a":          `\x1b]0;title\x07`,
		"50%\r60%\b\x7f":          `50%\x0d60%\x08\x7f`,
		"\u009b2J and \x9b2J":     `\x9b2J and \x9b2J`,
		"a rune that is cut \xc3": `a rune that is cut \xc3`,
	} {
		if got := visible(text); got != want {
			t.Errorf("%q is shown as %q, want %q", text, got, want)
		}
	}
}
