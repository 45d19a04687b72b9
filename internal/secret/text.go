package secret

import (
	"slices"
	"strings"
)

// Hidden is the placeholder for a secret in a text.
const Hidden = "(hidden)"

// minLength is the minimum length in bytes of a secret that is removed from texts. Shorter secrets would match parts of words.
const minLength = 4

// Remover returns a replacer that hides these secrets in a text.
func Remover(secrets []string) *strings.Replacer {
	secrets = slices.DeleteFunc(slices.Clone(secrets), func(s string) bool { return len(s) < minLength })
	// Longer secrets come first, because they may contain shorter ones.
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) })
	var pairs []string
	for _, s := range secrets {
		pairs = append(pairs, s, Hidden)
	}
	if len(secrets) == 1 {
		// For a single pair, package strings prepares a Boyer-Moore search in quadratic time (makeStringFinder in search.go).
		pairs = append(pairs, pairs...)
	}
	return strings.NewReplacer(pairs...)
}
