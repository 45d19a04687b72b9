package i18n

import (
	"cmp"
	_ "embed"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A text that an older version or database format has stored has no code. The console translates it by finding the pattern from
// which it was made. The patterns are those of the releases up to f3139bd1, and get no additions.

//go:embed older_russian.txt
var olderSentences string

// reportPattern is a sentence of the cluster with its translation.
type reportPattern struct {
	english string
	longest string // the longest part without a value, which rules out most texts quickly
	matcher *regexp.Regexp
	russian []string // the parts around the values
	slots   []slotKind
}

// slotKind says what can take the place of a value in a pattern.
type slotKind int

const (
	nameSlot   slotKind = iota // a name, a number, a list of them, or a phrase that has a translation
	wordSlot                   // one of the words in languages/ru.json
	reasonSlot                 // any text; it stays English if it has no translation
	suffixSlot                 // nothing, or punctuation and a reason
)

var (
	slotExpressions = map[slotKind]string{
		nameSlot: `((?:[^:;]|[:;]\S)+?)`, wordSlot: `([a-z-]+)`, reasonSlot: `(.*)`, suffixSlot: `((?:[:;,.] | \().*)?`,
	}
	russianSlot = regexp.MustCompile(`%[sw]`)
	// beforeReason matches the end of the text in front of a reason.
	beforeReason = regexp.MustCompile(`(?:[:.] | \(|because |though |, and |^See )$`)
	// englishProse matches words that do not occur in names.
	englishProse = regexp.MustCompile(`(?:^| )(?:the|an?|its?|of|is|are|was|has|to|not?|on|in|for|with|that)(?: |$)`)
	// separator matches where a text that has no pattern is split into parts that may have one.
	separator = regexp.MustCompile(`[:;,.] `)
)

// reportPatterns returns the patterns, the most specific first.
var reportPatterns = sync.OnceValue(func() (all []reportPattern) {
	lines := slices.DeleteFunc(strings.Split(olderSentences, "\n"), func(line string) bool { return line == "" || line[0] == '#' })
	for entry := range slices.Chunk(lines, 2) {
		all = append(all, newReportPattern(entry[0], entry[1]))
	}
	slices.SortStableFunc(all, func(x, y reportPattern) int { return cmp.Compare(y.fixedLength(), x.fixedLength()) })
	return all
})

// fixedLength returns the length of the pattern without its values.
func (p reportPattern) fixedLength() int { return len(p.english) - len("%s")*len(p.slots) }

// distinctLength is the fixedLength from which a pattern does not match by chance. A shorter one, such as "%s is %s",
// fits only if its values are names or have a translation.
const distinctLength = 32

func newReportPattern(english, russian string) reportPattern {
	p := reportPattern{english: english, russian: russianSlot.Split(russian, -1)}
	parts, marks := strings.Split(english, "%s"), russianSlot.FindAllString(russian, -1)
	p.longest = slices.MaxFunc(parts, func(x, y string) int { return cmp.Compare(len(x), len(y)) })
	expression := "(?s)^"
	for i, before := range parts[:len(parts)-1] {
		kind := nameSlot
		switch {
		case marks[i] == "%w":
			kind = wordSlot
		case beforeReason.MatchString(before):
			kind = reasonSlot
		case before == "" && i > 0 || before != "" && !strings.ContainsAny(before[len(before)-1:], ` "`):
			kind = suffixSlot
		}
		p.slots = append(p.slots, kind)
		expression += regexp.QuoteMeta(before) + slotExpressions[kind]
	}
	p.matcher = regexp.MustCompile(expression + regexp.QuoteMeta(parts[len(parts)-1]) + "$")
	return p
}

// These limit the work for one text, which may contain what a user or a guest has written.
const (
	maxReportBytes    = 2000
	maxReportAttempts = 200
)

// reportTranslator translates one text.
type reportTranslator struct{ attempts int }

// olderRussian translates a text of the cluster. Names, and parts without a pattern, stay as they are.
func olderRussian(text string) string {
	if len(text) > maxReportBytes {
		return text
	}
	return new(reportTranslator).translate(text)
}

func (t *reportTranslator) translate(text string) string {
	if t.attempts++; t.attempts > maxReportAttempts || !strings.Contains(text, " ") || strings.HasPrefix(text, "clusterctl ") {
		return text
	}
	for _, p := range reportPatterns() {
		if strings.Contains(text, p.longest) {
			if russian, fits := t.apply(p, text); fits {
				return russian
			}
		}
	}
	if inner, is := strings.CutPrefix(text, " ("); is && strings.HasSuffix(inner, ")") {
		return " (" + t.translate(strings.TrimSuffix(inner, ")")) + ")"
	}
	if at := separator.FindStringIndex(text); at != nil {
		return t.translate(text[:at[0]]) + text[at[0]:at[1]] + t.translate(text[at[1]:])
	}
	return text
}

// apply translates a text by a pattern, and reports whether the pattern fits.
func (t *reportTranslator) apply(p reportPattern, text string) (russian string, fits bool) {
	match := p.matcher.FindStringSubmatch(text)
	if match == nil {
		return "", false
	}
	russian = p.russian[0]
	for i, value := range match[1:] {
		translation := catalogues["ru"].Words[value]
		if p.slots[i] != wordSlot {
			translation = t.translate(value)
		}
		isProse := p.slots[i] == nameSlot && translation == value && englishProse.MatchString(value)
		if p.slots[i] == wordSlot && translation == "" || isProse && p.fixedLength() < distinctLength {
			return "", false
		}
		russian += translation + p.russian[i+1]
	}
	return russian, true
}
