package console

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEveryTextIsTranslated checks that every text in the templates and the code has a translation.
func TestEveryTextIsTranslated(t *testing.T) {
	used := map[string]bool{}
	for _, pattern := range []string{"templates/*.html", "*.go"} {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			text = regexp.MustCompile(`" ?\+\n\s*"`).ReplaceAll(text, nil) // joins a literal that continues on the next line
			for _, m := range regexp.MustCompile(
				`(?:\.T[ (]|\b(?:say|fault)\(|[^.]\b(?:Label|Hint|title|intro):\s+|translated\([^"()]+, )"([^"]+)"`).
				FindAllStringSubmatch(string(text), -1) {
				used[m[1]] = true
			}
			for _, call := range regexp.MustCompile(`\.headings\([^)]*\)`).FindAllString(string(text), -1) {
				for _, heading := range quoted.FindAllString(call, -1) {
					used[strings.Trim(heading, `"`)] = true
				}
			}
		}
	}
	for _, a := range acts {
		used[a.does] = true
	}
	for _, p := range phases {
		used[p.says] = true
	}
	for _, text := range drainWords {
		used[text] = true
	}
	for _, text := range quorumTexts {
		used[text] = true
	}
	verbs := regexp.MustCompile(`%[a-z]`)
	for text := range singular {
		if !used[text] {
			t.Errorf("%q has a singular form but is not used", text)
		}
	}
	for text := range used {
		if ru := russian[text]; ru != "" && !slices.Equal(verbs.FindAllString(ru, -1), verbs.FindAllString(text, -1)) {
			t.Errorf("translation %q has different format verbs than %q", ru, text)
		}
		if russian[text] == "" {
			t.Errorf("%q has no translation", text)
		}
	}
	for text := range russian {
		if !used[text] {
			t.Errorf("%q is translated but not used", text)
		}
	}
	if len(used) < 80 {
		t.Errorf("found %d texts, want at least 80", len(used))
	}
}
