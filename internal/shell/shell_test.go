package shell

import (
	"os/exec"
	"testing"
)

// TestQuotedWordIsOneWord checks that a shell reads a quoted word as one unchanged argument.
func TestQuotedWordIsOneWord(t *testing.T) {
	for _, word := range []string{"", "plain-1.raw", "two words", "it's", "$(reboot)", "`x`", "a\\b", "Диск 1", "Сервер (старый) + 1"} {
		out, err := exec.Command("sh", "-c", "printf '%s|' "+Quote(word)).Output()
		if err != nil || string(out) != word+"|" {
			t.Errorf("sh printed Quote(%q) as %q, %v, want the word unchanged", word, out, err)
		}
	}
}
