package kit

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"
)

// PrintText prints text that may be untrusted, such as a guest's console log. Control characters are replaced
// on a terminal; a file or pipe gets the text unchanged.
func PrintText(w io.Writer, text string) error {
	if _, is := TerminalFD(w); is {
		text = visible(text)
	}
	_, err := io.WriteString(w, text)
	return err
}

// visible replaces control characters by text, such as \x1b for escape, so that they have no
// effect on a terminal. Newlines and tabs stay. Carriage returns before a newline, which serial
// consoles send, are removed.
func visible(text string) string {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == utf8.RuneError && size == 1: // some terminals treat single bytes from 0x80 to 0x9f as control characters
			fmt.Fprintf(&b, `\x%02x`, text[0])
		case unicode.IsControl(r) && r != '\n' && r != '\t':
			fmt.Fprintf(&b, `\x%02x`, r)
		default:
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}
