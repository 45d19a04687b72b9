package test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// dialect maps phrases that a reader has to decode to the standard term. It lists only phrases that are never right here.
var dialect = map[string]string{
	"under way": "in progress", "tried again": "retried", "all the same": "anyway", "anew": "again",
	"stands still": "is paused, stalls", "stand still": "are paused, stall", "stood still": "was paused, stalled",
	"how it stands": "its status", "how things stand": "the status", "stands against": "prevents",
	"is well": "is healthy", "are well": "are healthy", "was well": "was healthy", "for well": "considers healthy",
	"of before": "previous", "of yesterday": "stale", "shaken hands": "completed the handshake",
	"whoever": "the caller, or the noun that is meant", "tells whether": "reports whether",
	"lies in": "is in", "lies on": "is stored on", "lie in": "are in", "lie on": "are stored on",
	"machine of qemu's": "QEMU VM", "vm of qemu's": "QEMU VM", "network card": "NIC", "network cards": "NICs",
}

var (
	// releasedValue matches the quoted value of a released JSON key, which cannot change.
	releasedValue = regexp.MustCompile("[\"`]anew[\"`]")
	// betweenWords matches white space, with the comment marker that continues a sentence on the next line.
	betweenWords = regexp.MustCompile(`\s+(//\s+)?`)
)

// dialectIn returns the phrases of the dialect that a text has.
func dialectIn(text string) (found []string) {
	text = betweenWords.ReplaceAllString(strings.ToLower(releasedValue.ReplaceAllString(text, "")), " ")
	for phrase := range dialect {
		if strings.Contains(text, phrase) && regexp.MustCompile(`\b`+phrase+`([^\w-]|$)`).MatchString(text) {
			found = append(found, phrase)
		}
	}
	return found
}

func TestTextsAvoidTheDialect(t *testing.T) {
	const sample = "// The copy is Under\n\t// way, and applies in full to the `anew` state of a name that is well-known."
	if found := dialectIn(sample); len(found) != 1 || found[0] != "under way" {
		t.Fatalf("dialectIn(%q) = %q, want only \"under way\"", sample, found)
	}
	list := exec.Command("git", "ls-files", "*.go", "*.proto", "*.md", "*.html", "*.yaml", "Makefile",
		":!*.pb.go", ":!*.connect.go", ":!test/wording_test.go")
	list.Dir = ".."
	files, err := list.Output()
	if err != nil || len(files) == 0 {
		t.Fatalf("git ls-files lists no files: %v", err)
	}
	for file := range strings.FieldsSeq(string(files)) {
		text, _ := os.ReadFile("../" + file) // a file that was deleted in the work tree has no text
		for _, phrase := range dialectIn(string(text)) {
			t.Errorf("%s has %q; write instead: %s", file, phrase, dialect[phrase])
		}
	}
}
