package choice

import (
	"strings"
	"testing"
)

var modes = []string{"node-majority", "node-and-disk-majority", "node-and-share-majority", "disk-only"}

func TestMatchIgnoresCaseAndSeparators(t *testing.T) {
	for text, want := range map[string]string{
		"node-majority": "node-majority", "Node-And-Disk-Majority": "node-and-disk-majority", "node_majority": "node-majority",
		" DISK ONLY ": "disk-only", "diskOnly": "disk-only",
		"": "", "disk": "", "majority": "",
	} {
		if got, is := Among(text, modes); got != want || is != (want != "") {
			t.Errorf("%q is %q, %v, want %q", text, got, is, want)
		}
	}
}

func TestErrorNamesTheNearestWord(t *testing.T) {
	for text, want := range map[string]string{
		"disk-olny": `"disk-olny" is not one of node-majority, node-and-disk-majority, node-and-share-majority, disk-only: did you mean ` +
			`disk-only?`,
		"quorum": `"quorum" is not one of node-majority, node-and-disk-majority, node-and-share-majority, disk-only`,
	} {
		if _, err := Of(text, modes); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	if _, err := Of("yaml", []string{"table", "json"}); err == nil || err.Error() != `"yaml" is neither table nor json` {
		t.Errorf("Of(\"yaml\") = %v, want an error that names both choices", err)
	}
	if _, err := Of(strings.Repeat("x", 1<<20), modes); err == nil || len(err.Error()) > 300 {
		t.Errorf("Of with a very long word = %.400v, want an error of at most 300 bytes", err)
	}
}

func TestNearestWord(t *testing.T) {
	for text, want := range map[string]string{
		"node-mayority": "node-majority", "node-majorty": "node-majority", "disk-olny": "disk-only", "disk": "disk-only",
		"Node-And-Disk": "node-and-disk-majority", "quorum": "", "": "", "x": "",
	} {
		if got := Nearest(text, modes); got != want {
			t.Errorf("%q is nearest to %q, want %q", text, got, want)
		}
	}
	for text, want := range map[string]string{"kmv": "kvm", "kvn": "kvm", "tgc": "tcg", "hight": "high", "aut": "auto"} {
		if got := Nearest(text, []string{"auto", "kvm", "tcg", "high", "low"}); got != want {
			t.Errorf("%q is nearest to %q, want %q", text, got, want)
		}
	}
}
