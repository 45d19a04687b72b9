package secret

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/internal/bounded"
)

// TestSecretAsEditorsSaveIt checks the encodings and line endings that editors and other programs produce.
func TestSecretAsEditorsSaveIt(t *testing.T) {
	for file, want := range map[string]string{
		"pa ss": "pa ss", "pa ss\n": "pa ss", "pa ss\r\n": "pa ss", "\ufeffpa ss\r\n": "pa ss", "\xff\xfep\x00w\x00\r\x00\n\x00": "pw",
		" pw \n": " pw ", "пароль\n": "пароль", "pw\nwritten by anna\n": "pw", "\r\n\npw\n": "pw", "": "", "\ufeff\r\n": "",
	} {
		path := filepath.Join(t.TempDir(), "secret")
		if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		named, err1 := ReadFile(path)
		open, err2 := Read(f)
		typed, err3 := Read(strings.NewReader(file))
		if err1 != nil || err2 != nil || err3 != nil || named != want || open != want || typed != want {
			t.Errorf("%q is %q, %q and %q, want %q: %v, %v, %v", file, named, open, typed, want, err1, err2, err3)
		}
	}
}

func TestFileThatHasNoSecret(t *testing.T) {
	if _, err := ReadFile(filepath.Join(t.TempDir(), "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ReadFile of a missing file = %v, want ErrNotExist", err)
	}
	image := filepath.Join(t.TempDir(), "image")
	if err := os.WriteFile(image, make([]byte, bounded.Settings+1), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(image); err == nil || got != "" || !strings.Contains(err.Error(), "is it the right one?") {
		t.Errorf("ReadFile of an oversized file = %d bytes, %v, want none and an error that questions the file", len(got), err)
	}
}
