package credential

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	_ "embed" // for the list of common passwords
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// commonPasswords has one password on each line, in lower case. common_passwords.NOTICE names its source and its licence.
//
//go:embed common_passwords.txt.gz
var commonPasswords []byte

func fold(text string) string { return strings.ToLower(norm.NFKC.String(strings.TrimSpace(text))) }

// isCommon reports whether a password is in the list, in any letter case. It reads the list each time, since passwords are
// seldom changed.
func isCommon(password string) bool {
	list, err := gzip.NewReader(bytes.NewReader(commonPasswords))
	if err != nil {
		panic(err) // the list is part of the program
	}
	folded := fold(password)
	for lines := bufio.NewScanner(list); lines.Scan(); {
		if string(lines.Bytes()) == folded {
			return true
		}
	}
	return false
}

// contextWords are what a stranger tries first with this product (OWASP ASVS 5.0, 6.1.2). docs/howto/users.md lists them.
var contextWords = []string{
	"quorate", "cluster", "hyper-v", "hyperv", "administrator", "admin", "operator", "reader", "root", "password", "пароль",
}

// consistsOfContext reports whether a password has only context words and names, and too few digits and signs to be strong
// without them.
func consistsOfContext(password string, names []string) bool {
	words := slices.Clone(contextWords)
	for _, name := range names {
		words = append(words, fold(name))
	}
	slices.SortFunc(words, func(a, b string) int { return cmp.Compare(len(b), len(a)) }) // a word may contain another
	rest := fold(password)
	for _, word := range words {
		rest = strings.ReplaceAll(rest, word, "")
	}
	return utf8.RuneCountInString(rest) < MinPasswordLength && !strings.ContainsFunc(rest, unicode.IsLetter)
}
