package trust

import (
	"crypto/rand"
	"strings"
)

// NewCode returns a code of 12 letters and digits in three groups, which are 60 random bits.
func NewCode() string {
	code := rand.Text()
	return code[:4] + "-" + code[4:8] + "-" + code[8:12]
}

// typed removes separators from a code and corrects look-alike characters (RFC 4648, section 6: the alphabet has no 0, 1 and 8).
var typed = strings.NewReplacer("-", "", " ", "", "\u00a0", "", "–", "", "0", "O", "1", "I", "8", "B")

// NormalizeCode returns the one spelling of a code, however it was typed.
func NormalizeCode(code string) string {
	return typed.Replace(strings.ToUpper(strings.TrimSpace(code)))
}
