package media

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// maxName is the longest name of a file, in bytes (NAME_MAX in limits.h).
const maxName = 255

// ErrBadName means that a name is not allowed for a media file.
var ErrBadName = errors.New("not a valid name for a media file")

// NameOf derives a media file name from a Linux or Windows path. It trims spaces, line ends and byte-order
// marks, and composes the letters that macOS stores decomposed (NFC).
func NameOf(path string) (string, error) {
	name := path[strings.LastIndexAny(path, `/\`)+1:]
	name = strings.TrimFunc(name, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
	if utf8.ValidString(name) {
		name = norm.NFC.String(name)
	}
	return name, CheckName(name)
}

// CheckName returns ErrBadName for a name that escapes the directory, is hidden by ls, or is displayed
// misleadingly by a terminal.
func CheckName(name string) error {
	bad := func(why string, args ...any) error {
		return fmt.Errorf("%q is %w: %s", shortened(name), ErrBadName, fmt.Sprintf(why, args...))
	}
	switch {
	case name == "":
		return bad("it is empty")
	case len(name) > maxName:
		return bad("it has %d bytes; file names can have at most %d, and letters other than English ones need two or more", len(name), maxName)
	case !utf8.ValidString(name):
		return bad("it is not UTF-8")
	case strings.ContainsAny(name, `/\`):
		return bad("it contains a slash")
	case name[0] == '.':
		return bad("it begins with a dot, like hidden files")
	case strings.TrimSpace(name) != name:
		return bad("it begins or ends with a space")
	}
	for _, r := range name {
		if unicode.IsControl(r) || invisible(r) {
			return bad("it contains the invisible character %U", r)
		}
	}
	return nil
}

// invisible reports whether a character changes how its neighbours are shown, or separates lines. Joiners are
// allowed, because they are parts of words in some scripts.
func invisible(r rune) bool {
	const zeroWidthNonJoiner, zeroWidthJoiner = '\u200C', '\u200D'
	return unicode.In(r, unicode.Cf, unicode.Zl, unicode.Zp) && r != zeroWidthNonJoiner && r != zeroWidthJoiner
}

// shortened shortens a name for a message.
func shortened(name string) string {
	const most = 64
	if r := []rune(name); len(r) > most {
		return string(r[:most]) + "..."
	}
	return name
}
