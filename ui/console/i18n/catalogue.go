// Package i18n translates the texts of the web console.
//
// Code and templates have the English texts. Each file languages/TAG.json adds the language with that BCP 47 tag.
package i18n

import (
	"cmp"
	"embed"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/text/feature/plural"
	"golang.org/x/text/language"
)

// English is the language of the texts in the code. It is used if the browser asks for no language that has a file.
const English = "en"

//go:embed languages/*.json
var languageFiles embed.FS

// catalogue is the file of one language.
type catalogue struct {
	Name string `json:"name"` // of the language, in that language
	// Words translates single words of the cluster, such as states.
	Words map[string]string `json:"words"`
	// Texts translates the console's own texts. The keys are the English formats.
	Texts map[string]translation `json:"texts"`
	tag   language.Tag
}

// translation has a format for each plural form. In a file it is a string, or an object whose keys are plural categories of
// Unicode CLDR. The first value of the text selects the form, and "other" replaces those that are missing.
type translation map[plural.Form]string

var pluralForms = map[string]plural.Form{
	"zero": plural.Zero, "one": plural.One, "two": plural.Two, "few": plural.Few, "many": plural.Many, "other": plural.Other,
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *translation) UnmarshalJSON(data []byte) error {
	var only string
	if json.Unmarshal(data, &only) == nil {
		*t = translation{plural.Other: only}
		return nil
	}
	var byName map[string]string
	if err := json.Unmarshal(data, &byName); err != nil {
		return err
	}
	*t = translation{}
	for name, format := range byName {
		form, is := pluralForms[name]
		if !is {
			return fmt.Errorf("%q is not a plural form: use zero, one, two, few, many or other", name)
		}
		(*t)[form] = format
	}
	if (*t)[plural.Other] == "" {
		return fmt.Errorf(`%s lacks the form "other"`, data)
	}
	return nil
}

// format returns the translation of a text for its values, or the text itself if there is none.
func (c catalogue) format(text string, values []any) string {
	t, form := c.Texts[text], plural.Other
	if len(t) > 1 && len(values) > 0 {
		if n, err := strconv.ParseUint(fmt.Sprint(values[0]), 10, 31); err == nil {
			form = plural.Cardinal.MatchPlural(c.tag, int(n), 0, 0, 0, 0)
		}
	}
	return cmp.Or(t[form], t[plural.Other], text)
}

// catalogues has the languages by tag.
var catalogues = func() map[string]catalogue {
	all, err := readCatalogues(languageFiles)
	if err != nil {
		panic(err) // the files are embedded, so every test of the console finds this
	}
	return all
}()

func readCatalogues(files fs.FS) (map[string]catalogue, error) {
	all := map[string]catalogue{}
	names, _ := fs.Glob(files, "languages/*.json") // the pattern is valid
	for _, name := range names {
		var c catalogue
		tag := strings.TrimSuffix(path.Base(name), ".json")
		data, err := fs.ReadFile(files, name)
		if err == nil {
			c.tag, err = language.Parse(tag)
		}
		if err == nil {
			err = json.Unmarshal(data, &c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		all[tag] = c
	}
	return all, nil
}

// Word returns a word of the cluster, such as a state, in a language.
func Word(lang, word string) string { return cmp.Or(catalogues[lang].Words[word], word) }

// Language is a language that a user can choose.
type Language struct{ Tag, Name string }

// Languages returns all languages, English first.
func Languages() []Language {
	all := []Language{{English, catalogues[English].Name}}
	for _, tag := range slices.Sorted(maps.Keys(catalogues)) {
		if tag != English {
			all = append(all, Language{tag, catalogues[tag].Name})
		}
	}
	return all
}

// matcher finds the best of languageNames for a browser.
var matcher = sync.OnceValue(func() language.Matcher {
	var tags []language.Tag
	for _, l := range Languages() {
		tags = append(tags, catalogues[l.Tag].tag)
	}
	return language.NewMatcher(tags)
})

// LangCookie holds the language that the user chose instead of the browser's.
const LangCookie = "__Host-quorate-language"

// LanguageOf returns the language that was chosen, or else the one that a browser asks for (RFC 9110, section 12.5.4).
func LanguageOf(r *http.Request) string {
	if k, err := r.Cookie(LangCookie); err == nil && catalogues[k.Value].Name != "" {
		return k.Value
	}
	tags, _, err := language.ParseAcceptLanguage(r.Header.Get("Accept-Language"))
	if err != nil {
		return English
	}
	_, i, _ := matcher().Match(tags...)
	return Languages()[i].Tag
}
