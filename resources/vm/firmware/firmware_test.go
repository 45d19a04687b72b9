package firmware

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestFirmwareIsChosenByItsDescription checks that the first suitable firmware in file name order is chosen,
// and that a file in the first directory overrides a file of the same name in the second.
func TestFirmwareIsChosenByItsDescription(t *testing.T) {
	own, usual := t.TempDir(), t.TempDir()
	write := func(dir, name, code, features string) {
		text := `{"interface-types": ["uefi"], "mapping": {"device": "flash", "executable": {"filename": "` + code + `", "format": "raw"},
			"nvram-template": {"filename": "/vars", "format": "raw"}}, "targets": [{"architecture": "x86_64", "machines": ["pc-q35-*"]}], ` +
			`"features": [` + features + `]}`
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	dirs := []string{own, usual}
	if _, err := Find(dirs, "pc-q35-7.2", false); !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "ovmf") {
		t.Errorf("Find without any firmware = %v, want ErrMissing that names ovmf", err)
	}
	write(usual, "40-enrolled.json", "/signed", `"secure-boot", "enrolled-keys", "requires-smm"`)
	write(usual, "50-empty.json", "/unsigned", `"secure-boot", "requires-smm"`)
	write(usual, "60-plain.json", "/plain", `"acpi-s3"`)
	write(usual, "70-plain.json", "/later", ``)
	if err := os.WriteFile(filepath.Join(usual, "10-broken.json"), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		machine string
		secure  bool
		want    string
	}{{"pc-q35-7.2", true, "/signed"}, {"pc-q35-7.2", false, "/plain"}, {"pc-i440fx-7.2", false, ""}} {
		f, err := Find(dirs, c.machine, c.secure)
		if f.Mapping.Executable.Filename != c.want || (err == nil) != (c.want != "") {
			t.Errorf("Find(%+v) = %q, %v; want %q", c, f.Mapping.Executable.Filename, err, c.want)
		}
	}
	write(own, "60-plain.json", "/own", "")
	if f, err := Find(dirs, "pc-q35-7.2", false); err != nil || f.Mapping.Executable.Filename != "/own" {
		t.Errorf("Find with an administrator's description = %q, %v; want /own", f.Mapping.Executable.Filename, err)
	}
}
