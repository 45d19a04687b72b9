package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"connectrpc.com/connect"
	"golang.org/x/text/language"
)

// languages matches the supported languages. The first is the fallback.
var languages = language.NewMatcher([]language.Tag{language.English, language.Russian})

// langCookie holds the language that the user chose instead of the browser's.
const langCookie = "__Host-quorate-language"

// langOf returns the language that was chosen, or else the one that a browser asks for (RFC 9110, section 12.5.4).
func langOf(r *http.Request) string {
	if k, err := r.Cookie(langCookie); err == nil && (k.Value == "en" || k.Value == "ru") {
		return k.Value
	}
	tags, _, err := language.ParseAcceptLanguage(r.Header.Get("Accept-Language"))
	if err != nil {
		return "en"
	}
	if _, i, _ := languages.Match(tags...); i == 1 {
		return "ru"
	}
	return "en"
}

// singular has the English texts for when their first value is 1. The Russian ones fit every number.
var singular = map[string]string{
	"%d events": "%d event", "%d VMs": "%d VM", "%d services": "%d service",
	"%d tasks in progress": "%d task in progress", "%d VMs are replicated.": "%d VM is replicated.",
	"%d entries are in the trash.": "%d entry is in the trash.", "%d of %d VMs have a backup.": "%d of %d VMs has a backup.",
	"%d migrations are in progress.": "%d migration is in progress.", "%d failovers are recorded.": "%d failover is recorded.",
	"Events are sent to %d targets.": "Events are sent to %d target.", "%d events wait": "%d event waits",
	"%d of %d nodes have a fence agent.":             "%d of %d nodes has a fence agent.",
	"%d VMs have no recent backup.":                  "%d VM has no recent backup.",
	"%d of all events are errors.":                   "%d of all events is an error.",
	"%d of %d nodes are up.":                         "%d of %d nodes is up.",
	"%d of %d votes are present, and %d are needed.": "%d of %d votes is present, and %d are needed.",
}

// translated returns a text in a language, with its values. Errors and phrases among them are translated too.
func translated(lang, text string, values ...any) string {
	if lang == "ru" {
		text = cmp.Or(russian[text], text)
	} else if len(values) > 0 && fmt.Sprint(values[0]) == "1" {
		text = cmp.Or(singular[text], text)
	}
	if len(values) == 0 {
		return text
	}
	values = slices.Clone(values)
	for i, v := range values {
		if err, is := v.(error); is {
			values[i] = plain(lang, err)
		} else if inner, is := v.(phrase); is {
			values[i] = inner.in(lang)
		} else if text, is := v.(clusterText); is && lang == "ru" {
			values[i] = russianReport(string(text))
		}
	}
	return fmt.Sprintf(text, values...)
}

// phrase is a message that is translated later, when the language is known.
type phrase struct {
	text   string
	values []any
}

func say(text string, values ...any) phrase { return phrase{text, values} }

func (p phrase) in(lang string) string { return translated(lang, p.text, p.values...) }

// faultError is an error of the console itself, which pages translate.
type faultError struct{ phrase }

func fault(text string, values ...any) error { return &faultError{say(text, values...)} }

func (f *faultError) Error() string { return f.in("en") }

// plain returns the user-facing text of an error: translated if it is a faultError, and without transport
// details.
func plain(lang string, err error) string {
	if own, is := errors.AsType[*faultError](err); is {
		return own.in(lang)
	}
	if e, is := errors.AsType[*connect.Error](err); is {
		return reported(e.Message()).in(lang)
	}
	return err.Error()
}

// sentence capitalizes text, unless it begins with a name in Latin letters, and ends it with a full stop.
func sentence(text string) string {
	for _, word := range []string{
		"the ", "there ", "this ", "it ", "its ", "one ", "all ", "no ", "your ", "you ", "type ", "too ", "network ", "node ",
	} {
		if strings.HasPrefix(text, word) {
			text = strings.ToUpper(text[:1]) + text[1:]
		}
	}
	if first, size := utf8.DecodeRuneInString(text); unicode.Is(unicode.Cyrillic, first) {
		text = string(unicode.ToUpper(first)) + text[size:]
	}
	return strings.TrimSuffix(text, ".") + "."
}

// Word returns a word of the cluster, such as a state, in the page's language.
func (p page) Word(word string) string {
	if p.Lang == "ru" && russianWords[word] != "" {
		return russianWords[word]
	}
	return word
}
