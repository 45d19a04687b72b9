package dialog

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestWrappedTextFitsAndLosesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`([a!ä-]{1,9}|x{80}| {1,40}|\n|\x1b){0,12}`).Draw(t, "text")
		lines := wrap(text)
		for _, line := range lines {
			if len([]rune(line)) > textWidth {
				t.Fatalf("too long: %q", line)
			}
		}
		want := strings.NewReplacer(" ", "", "\n", "", "\x1b", "").Replace(text)
		if got := strings.ReplaceAll(strings.Join(lines, ""), " ", ""); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	})
}
