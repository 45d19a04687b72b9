package media

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"pgregory.net/rapid"
)

// TestNamesAsPeopleHaveThem checks names from Linux and Windows paths, with stray whitespace and byte-order
// marks.
func TestNamesAsPeopleHaveThem(t *testing.T) {
	for given, want := range map[string]string{
		"debian-12.iso":                       "debian-12.iso",
		"/home/ann/Downloads/Debian 12.ISO":   "Debian 12.ISO",
		`C:\Users\Иван\win.iso`:               "win.iso",
		`\\server\isos\Установка Windows.iso`: "Установка Windows.iso",
		"\ufeffwin.iso\r\n":                   "win.iso",
		"win.iso ":                            "win.iso",
		"./\tserver.qcow2":                    "server.qcow2",
		"диск и\u0306.iso":                    "диск й.iso", // as macOS writes it
		"a,b=c 'd' \"e\" $f.iso":              "a,b=c 'd' \"e\" $f.iso",
		"-rf.iso":                             "-rf.iso",
		"می\u200cخواهم.iso":                   "می\u200cخواهم.iso",
	} {
		if got, err := NameOf(given); got != want || err != nil {
			t.Errorf("%q is named %q, %v; want %q", given, got, err, want)
		}
	}
	for given, want := range map[string]string{
		"":                                "it is empty",
		"/srv/":                           "it is empty",
		"\ufeff \r\n":                     "it is empty",
		"..":                              "begins with a dot",
		".hidden.iso":                     "begins with a dot",
		"a\nb.iso":                        "U+000A",
		"a\x1b[2Jb.iso":                   "U+001B",
		"gpj\u202eosi.exe":                "U+202E",
		"\xcf\xf0\xe8\xe2\xe5\xf2.iso":    "UTF-8",
		strings.Repeat("я", 128) + ".iso": "260 bytes",
	} {
		if _, err := NameOf(given); !errors.Is(err, ErrBadName) || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v; want %q", given, err, want)
		}
	}
}

// TestNameStaysInItsDirectory checks that any accepted name is a visible, printable file name within the
// directory.
func TestNameStaysInItsDirectory(t *testing.T) {
	dir := t.TempDir()
	part := rapid.OneOf(rapid.String(),
		rapid.SampledFrom([]string{"..", ".", "/", `\`, " ", "\x00", "\r\n", "a", "Б", "\u202e", "%", "~", "*"}))
	rapid.Check(t, func(t *rapid.T) {
		given := strings.Join(rapid.SliceOfN(part, 0, 6).Draw(t, "parts"), "")
		name, err := NameOf(given)
		if err != nil {
			if CheckName(given) == nil {
				t.Fatalf("CheckName accepts %q, but NameOf = %v", given, err)
			}
			return
		}
		if filepath.Dir(filepath.Join(dir, name)) != dir || !filepath.IsLocal(name) || strings.HasPrefix(name, ".") {
			t.Fatalf("NameOf(%q) = %q, want a visible file name within the directory", given, name)
		}
		if strings.ContainsFunc(name, unicode.IsControl) || len(name) > 255 {
			t.Fatalf("NameOf(%q) = %q, want at most 255 bytes and no control characters", given, name)
		}
		if again, err := NameOf(name); again != name || err != nil {
			t.Fatalf("NameOf(%q) = %q, %v; want it unchanged", name, again, err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatalf("%q cannot be a file: %v", name, err)
		}
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	})
}
