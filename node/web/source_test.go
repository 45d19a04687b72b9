package web

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"quorate/resources/vm/vmsetting"
	"quorate/ui/console/i18n"
)

// consoleSources returns the console's templates and its Go files without the tests, by path.
func consoleSources(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, dir := range []string{".", "../../ui/console/*"} {
		code, _ := filepath.Glob(dir + "/*.go") // the patterns are valid
		templates, _ := filepath.Glob(dir + "/*.html")
		for _, path := range slices.Concat(code, templates) {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(path, "_test.go") {
				all[path] = string(text)
			}
		}
	}
	return all
}

func TestTemplatesAreWrapped(t *testing.T) {
	joinedAttribute := regexp.MustCompile(`^\t+[a-z-]+="`)
	for path, text := range consoleSources(t) {
		for i, line := range strings.Split(text, "\n") {
			if n := utf8.RuneCountInString(line); n > 140 && filepath.Ext(path) == ".html" {
				t.Errorf("%s:%d has %d columns, want at most 140: continue it on a line that begins with a tab", path, i+1, n)
			}
			if filepath.Ext(path) == ".html" && joinedAttribute.MatchString(line) {
				t.Errorf("%s:%d joins an attribute to the previous line: put a space after the tabs", path, i+1)
			}
		}
	}
}

var (
	continuedLiteral = regexp.MustCompile(`" ?\+\n\s*"`)
	translatedText   = regexp.MustCompile(
		`(?:\.T[ (]|\b(?:Say|Fault)\(|[^.]\b(?:Label|Hint|[tT]itle|[iI]ntro):\s+|Translate\([^"()]+, )\s*"([^"]+)"`)
	translatedHeadings = regexp.MustCompile(`\.Headings\([^)]*\)`)
	formatVerb         = regexp.MustCompile(`%[a-z]`)
)

// usedTexts returns the texts that the templates and the code translate, with those of the table of VM settings.
func usedTexts(t *testing.T) map[string]bool {
	used := map[string]bool{}
	for _, text := range consoleSources(t) {
		text = continuedLiteral.ReplaceAllString(text, "")
		for _, m := range translatedText.FindAllStringSubmatch(text, -1) {
			used[strings.ReplaceAll(m[1], `\\`, `\`)] = true // a literal has its backslashes doubled
		}
		for _, call := range translatedHeadings.FindAllString(text, -1) {
			for _, heading := range quoted.FindAllString(call, -1) {
				used[strings.Trim(heading, `"`)] = true
			}
		}
	}
	for _, row := range vmsetting.Table {
		used[row.Label], used[row.Hint] = true, true
		for _, label := range row.WordLabels {
			used[label] = true
		}
	}
	delete(used, "") // a row without a hint
	return used
}

// TestEveryTextIsTranslated checks each file of a language against the templates and the code. That of English has only the texts
// with several plural forms.
func TestEveryTextIsTranslated(t *testing.T) {
	used := usedTexts(t)
	if len(used) < 1000 {
		t.Errorf("found %d texts, want at least 1000", len(used))
	}
	for _, l := range i18n.Languages() {
		path := "../../ui/console/i18n/languages/" + l.Tag + ".json"
		var file struct{ Texts map[string]any }
		if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &file) != nil {
			t.Fatalf("cannot read %s: %v", path, err)
		}
		for text := range used {
			if file.Texts[text] == nil && l.Tag != "en" {
				t.Errorf("%s lacks %q", path, text)
			}
		}
		for text, translation := range file.Texts {
			if !used[text] {
				t.Errorf("%s has %q, which is not used", path, text)
			}
			forms, several := translation.(map[string]any)
			if !several {
				forms = map[string]any{"other": translation}
			}
			for _, form := range forms {
				if !slices.Equal(formatVerb.FindAllString(fmt.Sprint(form), -1), formatVerb.FindAllString(text, -1)) {
					t.Errorf("%s: %q has other format verbs than %q", path, form, text)
				}
			}
		}
	}
}

// ownTables lists the templates with a table that is not a panel, with the reason.
var ownTables = map[string]string{
	"panels.html": "it renders the panels", "machines.html": "its rows are selected and sorted",
	"machine.html": "short tables within a section", "group.html": "a table that scrolls", "what_if.html": "a table that scrolls",
	"users.html": "a table above commands that are always shown", "help.go": "the tables of the manual",
}

func TestListsArePanels(t *testing.T) {
	for path, text := range consoleSources(t) {
		if strings.Contains(text, "<table") && ownTables[filepath.Base(path)] == "" {
			t.Errorf("%s has a table of its own: use a kit.Panel", path)
		}
	}
}
