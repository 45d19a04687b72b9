package test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"quorate/cluster/rules/notify"
	"quorate/internal/catalog"
)

var (
	namedTest    = regexp.MustCompile("`((?:Test|Fuzz)[A-Za-z0-9]+)`")
	declaredTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w+)\(`)
	link         = regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]+))?\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	inNoAnchor   = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
	word         = regexp.MustCompile("`([a-z]+(?:-[a-z]+)*)`")
	eventsNamed  = regexp.MustCompile("\\bevents? (?:`[a-z-]+`(?:, | and | or )?)+")
)

// documents are the repository's pages in Markdown.
func documents(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("../docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no documents in ../docs (error: %v)", err)
	}
	return append(pages, "../README.md", "../CHANGELOG.md", "../CONTRIBUTING.md", "../SECURITY.md", "../migration/DESIGN.md")
}

// TestReadmeLinksToEveryPage also finds a page at another depth, which the console and the other tests would miss.
func TestReadmeLinksToEveryPage(t *testing.T) {
	readme, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	known := documents(t)
	err = filepath.WalkDir("../docs", func(page string, _ fs.DirEntry, err error) error {
		switch {
		case filepath.Ext(page) != ".md":
		case !slices.Contains(known, page):
			t.Errorf("%s is not directly in a subdirectory of docs, such as howto", page)
		case !strings.Contains(string(readme), "]("+strings.TrimPrefix(page, "../")+")"):
			t.Errorf("README.md has no link to %s", page)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestDocumentsNameTestsThatExist(t *testing.T) {
	exist := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		b, err := os.ReadFile(path)
		for _, m := range declaredTest.FindAllStringSubmatch(string(b), -1) {
			exist[m[1]] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range documents(t) {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range namedTest.FindAllStringSubmatch(string(b), -1) {
			if !exist[m[1]] {
				t.Errorf("%s names %s, and there is no such test", page, m[1])
			}
		}
	}
}

// anchors are the names by which a page's headings are linked to, as GitHub makes them.
func anchors(page string) map[string]bool {
	out := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		out[strings.ReplaceAll(inNoAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return out
}

func TestDocumentsLinkToWhatExists(t *testing.T) {
	anchorsOf := map[string]map[string]bool{}
	for _, page := range documents(t) {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(b), -1) {
			to := page
			if m[1] != "" {
				to = filepath.Join(filepath.Dir(page), m[1])
			}
			there, err := os.Stat(to)
			if err != nil {
				t.Errorf("%s links to %s: %v", page, m[1], err)
				continue
			}
			if m[2] == "" || there.IsDir() {
				continue
			}
			if anchorsOf[to] == nil {
				text, err := os.ReadFile(to)
				if err != nil {
					t.Fatal(err)
				}
				anchorsOf[to] = anchors(string(text))
			}
			if !anchorsOf[to][m[2]] {
				t.Errorf("%s links to %s, which has no heading #%s", page, to, m[2])
			}
		}
	}
}

// TestNotificationsKnowEveryKindOfEvent checks that the list of event kinds is complete, because `clusterctl
// notify add --kind` rejects others.
func TestNotificationsKnowEveryKindOfEvent(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/scripting.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n| of | kinds |\n")
	var named []string
	for _, m := range word.FindAllStringSubmatch(table, -1) {
		named = append(named, m[1])
	}
	slices.Sort(named)
	if diff := cmp.Diff(named, notify.Kinds); diff != "" {
		t.Errorf("internal/catalog/kinds.go differs from the table in docs/reference/scripting.md (-page +code):\n%s", diff)
	}
}

// TestDocumentsNameEventsThatExist checks the event kinds in the table of docs/reference/scripting.md, and those that
// follow the word "event" on any page.
func TestDocumentsNameEventsThatExist(t *testing.T) {
	inCode := map[string]bool{"note": true} // a user's own text has no entry
	for _, code := range catalog.Codes() {
		inCode[catalog.Lookup(code).Kind] = true
	}
	found := 0
	for _, page := range documents(t) {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		named := eventsNamed.FindAllString(string(b), -1)
		if _, table, is := strings.Cut(string(b), "\n| of | kinds |\n"); is {
			named = append(named, table)
		}
		for _, text := range named {
			for _, m := range word.FindAllStringSubmatch(text, -1) {
				found++
				if !inCode[m[1]] {
					t.Errorf("%s names the event %s, and there is no such kind", page, m[1])
				}
			}
		}
	}
	if found < 100 {
		t.Errorf("found %d events in the documents, want at least 100", found)
	}
}
