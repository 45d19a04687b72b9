package web

import (
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

var helpLink = regexp.MustCompile(`href="(/help\?page=[^"#]*|)(?:#([^"]+))?"`)

func TestEveryLinkOfTheManualHasItsTarget(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	pages := map[string]string{}
	todo := []string{"/wizard?do=schedule"}
	for path := range c.server.Views {
		todo = append(todo, strings.TrimSuffix(path, "{$}"))
	}
	for ; len(todo) > 0; todo = todo[1:] {
		_, page := read(t, b, s.URL+todo[0])
		if strings.Contains(page, `.md"`) || strings.Contains(page, `.png"`) || strings.Contains(page, "raw HTML omitted") {
			t.Errorf("%s links to a file, or lacks a text that looks like HTML", todo[0])
		}
		for _, m := range helpLink.FindAllStringSubmatch(page, -1) {
			target := page
			if m[1] != "" && pages[m[1]] == "" {
				var status int
				if status, pages[m[1]] = read(t, b, s.URL+m[1]); status != http.StatusOK {
					t.Errorf("%s links to %s, which has the status %d", todo[0], m[1], status)
				}
				todo = append(todo, m[1])
			}
			if m[1] != "" {
				target = pages[m[1]]
			}
			if m[2] != "" && !strings.Contains(target, `id="`+html.UnescapeString(m[2])+`"`) {
				t.Errorf("%s links to %s#%s, which has no such heading", todo[0], m[1], m[2])
			}
		}
	}
	has(t, b, s.URL+"/wizard?do=schedule", `href="/help?page=howto/backups"`)
	for _, name := range []string{"../README", "embed.go", "nothing", "howto"} {
		if status, _ := read(t, b, s.URL+"/help?page="+name); status != http.StatusNotFound {
			t.Errorf("the page %q has the status %d, want 404", name, status)
		}
	}
}
