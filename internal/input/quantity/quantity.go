// Package quantity parses sizes, rates, times and percentages as people type and paste them: with the units
// of any hypervisor, in Latin or Cyrillic letters, with a comma or a dot, and with any spaces. Ambiguous
// values are rejected with an error that shows the correct notation.
//
// Code that builds a command from user input parses it here first, so that the command contains a number or
// the canonical text. Code that applies a command must not parse it again with this package, because a later
// version may accept more than an earlier one.
package quantity

import (
	"errors"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"quorate/internal/catalog"
)

// maxLength is the maximum length of the input, in bytes.
const maxLength = 128

// shortened returns the input as an error may show it.
func shortened(text string) string {
	if len(text) > maxLength {
		text = strings.ToValidUTF8(text[:maxLength/4], "") + "…"
	}
	return text
}

// normalize converts text to ordinary spaces, digits and letters. Pasted text can contain non-breaking and
// thin spaces, full-width digits and invisible characters.
func normalize(text string) (string, error) {
	if len(text) > maxLength {
		return "", catalog.QuantityTooLong.Err(shortened(text))
	}
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case unicode.IsSpace(r):
			return ' '
		case r == '’':
			return '\''
		}
		return r
	}, norm.NFKC.String(text))
	return strings.TrimSpace(text), nil
}

// numeral is a regular expression for a number in any accepted notation.
const numeral = `[0-9.](?:[ ']?[0-9.,])*(?:[eE][+-]?[0-9]{1,2})?`

var (
	simple = regexp.MustCompile(`^(?:[0-9]+(?:\.[0-9]*|,[0-9]+)?|\.[0-9]+)$`)
	// ambiguousComma matches a number whose comma may be a thousands separator or a decimal comma. A single
	// dot is always a decimal point.
	ambiguousComma = regexp.MustCompile(`^[1-9][0-9]{0,2},[0-9]{3}$`)
	// grouped maps each thousands separator to the pattern of numbers that use it.
	grouped = map[string]*regexp.Regexp{
		" ": regexp.MustCompile(`^[0-9]{1,3}(?: [0-9]{3})+(?:[.,][0-9]*)?$`),
		"'": regexp.MustCompile(`^[0-9]{1,3}(?:'[0-9]{3})+(?:[.,][0-9]*)?$`),
		".": regexp.MustCompile(`^[0-9]{1,3}(?:\.[0-9]{3})+(?:,[0-9]*)?$`),
		",": regexp.MustCompile(`^[0-9]{1,3}(?:,[0-9]{3})+(?:\.[0-9]*)?$`),
	}
)

var errNoNumber = errors.New("no number")

// ambiguousError holds both interpretations of a number such as 1,500.
type ambiguousError struct{ fraction, whole string }

func (t *ambiguousError) Error() string { return t.fraction + " or " + t.whole }

// number converts a numeral to a form with only digits, a decimal point and an exponent.
func number(text string) (string, error) {
	exponent := ""
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		text, exponent = text[:i], text[i:]
	}
	if simple.MatchString(text) {
		point := strings.Replace(text, ",", ".", 1)
		if exponent == "" && ambiguousComma.MatchString(text) {
			return "", &ambiguousError{strings.TrimRight(strings.TrimRight(point, "0"), "."), strings.Replace(point, ".", "", 1)}
		}
		return point + exponent, nil
	}
	for mark, form := range grouped {
		if form.MatchString(text) {
			return strings.Replace(strings.ReplaceAll(text, mark, ""), ",", ".", 1) + exponent, nil
		}
	}
	return "", errNoNumber
}
