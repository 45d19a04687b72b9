package main

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
)

// TestPackagedFileExplainsEverySetting checks that the packaged configuration file has a commented-out line
// for each setting, that each line is valid when uncommented, and that the unchanged file yields the
// defaults.
func TestPackagedFileExplainsEverySetting(t *testing.T) {
	const name = "../../packaging/noded.yaml"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if is, err := read(name, true); err != nil || is != (file{}) {
		t.Errorf("read of the packaged file = %+v, %v, want no settings", is, err)
	}
	all := config(t, regexp.MustCompile(`(?m)^#( *[A-Za-z-]+:)`).ReplaceAllString(string(text), "$1"))
	if _, _, err := options([]string{"--config", all}); err != nil {
		t.Fatal(err)
	}
	settings := reflect.TypeFor[file]()
	for field := range settings.Fields() {
		if key := field.Tag.Get("yaml"); !strings.Contains(string(text), "\n#"+key+": ") {
			t.Errorf("%s does not explain %s", name, key)
		}
	}
}
