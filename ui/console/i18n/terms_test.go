package i18n

import (
	"os"
	"regexp"
	"testing"
)

// TestRussianHasOneTermForEachThing looks for the synonyms of the terms that the translations use.
func TestRussianHasOneTermForEachThing(t *testing.T) {
	terms := map[string]string{
		"машина":          `[ "]ВМ[ .,"]`,
		"высокодоступная": `отказоустойчив`,
		"миграция, перенос или переключение": `переез[дж]|переех`,
		"переключение": `отработк`,
		"каталог":      `папк|папок`,
		"тег":          ` меток`,
		"служба":       `сервис`,
	}
	for _, file := range []string{"languages/ru.json", "../../../internal/catalog/translation/ru.json"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for term, synonyms := range terms {
			for _, line := range regexp.MustCompile(`(?im)^.*(`+synonyms+`).*$`).FindAll(text, -1) {
				t.Errorf("%s has%s, want the term %q", file, line, term)
			}
		}
	}
}
