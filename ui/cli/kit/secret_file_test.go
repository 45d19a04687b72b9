package kit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSecretMustBeUnicode(t *testing.T) {
	for text, isTaken := range map[string]bool{"Grün\r\n": true, "\xff\xfeG\x00": true, "Gr\xfcn\r\n": false, "G\x00r\x00": false} {
		if _, err := ReadSecret("-", strings.NewReader(text)); (err == nil) != isTaken {
			t.Errorf("secretIn(%q) = %v, want it to be taken: %t", text, err, isTaken)
		}
	}
}

// TestSecretsFromFiles checks that secrets are read from files written by a Windows editor or by a program.
func TestSecretsFromFiles(t *testing.T) {
	for file, want := range map[string]string{
		"\ufeffpassw0rd 12\r\n": "passw0rd 12", "\xff\xfep\x00w\x00\r\x00\n\x00": "pw", "pw\n": "pw", "\x01é": "\x01é",
	} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadSecret(path, nil); err != nil || got != want {
			t.Errorf("%q is %q, %v, want %q", file, got, err, want)
		}
		if got, err := ReadSecret("-", strings.NewReader(file)); err != nil || got != want {
			t.Errorf("%q typed in is %q, %v, want %q", file, got, err, want)
		}
	}
}
