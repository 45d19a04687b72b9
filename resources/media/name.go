package media

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"quorate/internal/catalog"
	"quorate/internal/input/edited"
	"quorate/internal/message"
)

// maxName is the longest name of a file, in bytes (NAME_MAX in limits.h).
const maxName = 255

// ErrBadName means that a name is not allowed for a media file.
var ErrBadName = catalog.MediaNameInvalid.Err()

// NameOf derives a media file name from a Linux or Windows path. It trims spaces, line ends and byte-order
// marks, and composes the letters that macOS stores decomposed (NFC).
func NameOf(path string) (string, error) {
	path = string(edited.Text([]byte(path)))
	name := strings.TrimSpace(path[strings.LastIndexAny(path, `/\`)+1:])
	if utf8.ValidString(name) {
		name = norm.NFC.String(name)
	}
	return name, CheckName(name)
}

// CheckName returns ErrBadName for a name that escapes the directory, is hidden by ls, or is displayed
// misleadingly by a terminal.
func CheckName(name string) error {
	bad := func(why message.Text) error {
		return catalog.MediaNameRefused.Err(shortened(name), ErrBadName, why)
	}
	switch {
	case name == "":
		return bad(catalog.LabelEmpty.With())
	case len(name) > maxName:
		return bad(catalog.FileNameTooLong.With(len(name), maxName))
	case !utf8.ValidString(name):
		return bad(catalog.NotUTF8.With())
	case strings.ContainsAny(name, `/\`):
		return bad(catalog.NameWithSlash.With())
	case name[0] == '.':
		return bad(catalog.NameWithLeadingDot.With())
	case strings.TrimSpace(name) != name:
		return bad(catalog.NameWithOuterSpace.With())
	}
	for _, r := range name {
		if unicode.IsControl(r) || invisible(r) {
			return bad(catalog.NameWithInvisibleCharacter.With(fmt.Sprintf("%U", r)))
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
