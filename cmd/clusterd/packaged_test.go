package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"

	"quorate/node/clusterd"
)

// TestPackagedFileExplainsEverySetting checks that the packaged configuration file has a commented-out line
// for each setting, that each line is valid when uncommented, and that the unchanged file yields the
// defaults.
func TestPackagedFileExplainsEverySetting(t *testing.T) {
	const name = "../../packaging/clusterd.yaml"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	is, err := read(name, true)
	if err != nil || !reflect.DeepEqual(is, file{}) {
		t.Errorf("read of the packaged file = %+v, %v, want no settings", is, err)
	}
	all := filepath.Join(t.TempDir(), "clusterd.yaml")
	if err := os.WriteFile(all, regexp.MustCompile(`(?m)^#( *[A-Za-z-]+:)`).ReplaceAll(text, []byte("$1")), 0o600); err != nil {
		t.Fatal(err)
	}
	opt, err := readOptions([]string{"--config", all})
	if err == nil {
		_, err = clusterd.New(opt.Node)
	}
	if err != nil {
		t.Fatal(err)
	}
	if is, err = read(all, true); err != nil {
		t.Fatal(err)
	}
	for _, key := range missing(reflect.ValueOf(is)) {
		t.Errorf("%s does not explain %s", name, key)
	}
}

// missing returns the keys of the settings that have no value.
func missing(settings reflect.Value) (keys []string) {
	for i := range settings.NumField() {
		key := settings.Type().Field(i).Tag.Get("yaml")
		switch f := settings.Field(i); {
		case f.IsZero():
			keys = append(keys, key)
		case f.Kind() == reflect.Struct:
			for _, below := range missing(f) {
				keys = append(keys, key+"."+below)
			}
		}
	}
	return keys
}
