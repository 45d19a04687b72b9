package kit

import (
	"html"
	"regexp"
	"strings"
	"testing"
)

func TestProse(t *testing.T) {
	for text, want := range map[string]string{
		"it moved to WS08R2-S1.":                  `it moved to <span class="word">WS08R2-S1.</span>`,
		"/Volume1/vm-1":                           `/Volume1/<span class="word">vm-1</span>`,
		"Run `clusterctl disk add` there.":        `Run <code>clusterctl disk add</code> there.`,
		"Or run: clusterctl quorum set --to DISK": `Or run: <code>clusterctl quorum set <span class="word">--to DISK</span></code>`,
		"clusterctl is old. Update it":            `clusterctl is old. Update it`,
		"<b>-</b> `<i>` & `":                      "<span class=\"word\">&lt;b&gt;-&lt;</span>/b&gt; <code>&lt;i&gt;</code> &amp; `",
	} {
		if got := string(prose(text)); got != want {
			t.Errorf("%s: %s instead of %s", text, got, want)
		}
	}
}

// FuzzProse checks that prose escapes its input and drops nothing but backquotes.
func FuzzProse(f *testing.F) {
	const script = `<img src=x onerror=alert(1)>"'`
	marks := regexp.MustCompile(`</?code>|</span>|<span class="word">|` + "`")
	for _, text := range []string{script, "`" + script + "`", "clusterctl vm start --to " + script, "Бухгалтерия-1С &amp; a-b"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := marks.ReplaceAllString(string(prose(text)), "")
		if want := strings.NewReplacer("`", "", "\x00", "\uFFFD").Replace(text); strings.ContainsAny(got, `<>"'`) ||
			html.UnescapeString(got) != want {
			t.Errorf("prose(%q) = %q, want the same text with HTML escaped", text, prose(text))
		}
	})
}
