package translation

import (
	"slices"
	"testing"
	"unicode"

	"quorate/internal/catalog"
	"quorate/internal/message"
)

func TestEveryLanguageIsComplete(t *testing.T) {
	if len(languages()) == 0 {
		t.Fatal("there is no language")
	}
	for tag, l := range languages() {
		wanted := map[string]bool{}
		for _, code := range catalog.Codes() {
			for part, suffix := range suffixes {
				english := catalog.Lookup(code).Template(message.Part(part))
				if !slices.ContainsFunc([]rune(english.Words()), unicode.IsLetter) {
					continue
				}
				wanted[code+suffix] = true
				translated, found := l.sentences[code+suffix]
				if !found {
					t.Errorf("%s.json lacks %q", tag, code+suffix)
				} else if got, want := translated.Placeholders(), english.Placeholders(); !slices.Equal(got, want) {
					t.Errorf("%s.json: %q has the placeholders %v, want %v", tag, code+suffix, got, want)
				}
			}
		}
		for key := range l.sentences {
			if !wanted[key] {
				t.Errorf("%s.json has %q, which the catalogue lacks", tag, key)
			}
		}
	}
}

func TestUnknownLanguageIsEnglish(t *testing.T) {
	text := catalog.GroupRenamed.With("web", "www")
	for tag, want := range map[string]string{"xx": text.String(), "ru": "web теперь называется www"} {
		if got, _ := Renderer(tag).Render(text.Message(), message.Sentence); got != want {
			t.Errorf("in %s the event reads %q, want %q", tag, got, want)
		}
	}
}
