// Package choice parses a word that must be in a list, without regard to case and to the separators
// of its parts: Node_And_Disk Majority is node-and-disk-majority. For an unknown word it suggests
// the nearest one.
package choice

import (
	"strings"
	"unicode"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

// maxWord is the maximum length of a word that is checked for similarity, in bytes.
const maxWord = 64

// Among returns the word in the list that matches text.
func Among(text string, words []string) (word string, is bool) {
	text = normalize(text)
	for _, word := range words {
		if text != "" && normalize(word) == text {
			return word, true
		}
	}
	return "", false
}

// Of is like Among, but returns an error that suggests the nearest word if none matches.
func Of(text string, words []string) (string, error) {
	if word, is := Among(text, words); is {
		return word, nil
	}
	if len(text) > maxWord {
		text = strings.ToValidUTF8(text[:maxWord], "") + "…"
	}
	err := catalog.NotOneOfTheWords.Err(text, message.ListOf(words, ", "))
	if len(words) == 2 {
		err = catalog.NeitherWord.Err(text, words[0], words[1])
	}
	if near := Nearest(text, words); near != "" {
		err = catalog.DidYouMean.Err(err, near)
	}
	return "", err
}

// normalize lowercases a word and removes its separators.
func normalize(word string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) || strings.ContainsRune("-_.", r) {
			return -1
		}
		return unicode.ToLower(r)
	}, word)
}

// Nearest returns the word in the list that text was probably meant to be: a word that differs in few letters
// or has text as a prefix. It returns "" if there is none.
func Nearest(text string, words []string) string {
	if text = normalize(text); len(text) > maxWord {
		return ""
	}
	nearest, least := "", len(text)/3+1
	for _, word := range words {
		if d := distance(text, normalize(word)); d < least || d == least && nearest == "" {
			nearest, least = word, d
		}
	}
	for _, word := range words {
		if nearest == "" && len(text) > 1 && strings.HasPrefix(normalize(word), text) {
			nearest = word
		}
	}
	return nearest
}

// distance returns the edit distance between a and b, counting insertions, deletions, substitutions and swaps
// of adjacent letters.
func distance(a, b string) int {
	before, last := []int(nil), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := last[j-1]
			if a[i-1] != b[j-1] {
				change++
			}
			row[j] = min(last[j]+1, row[j-1]+1, change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}
