package bounded

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestReadFile(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, size int) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	pipe := filepath.Join(dir, "pipe")
	if err := unix.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		write("most", 8): "", write("more", 9): "more is larger than 8 bytes", "/dev/zero": "larger than 8 bytes", dir: "is a directory",
		pipe: "", // a pipe without a writer must not block
	} {
		b, err := ReadFile(path, 8)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %d bytes, %v; want %q", path, len(b), err, want)
		}
	}
	if _, err := ReadFile(filepath.Join(dir, "none"), 8); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("ReadFile of a missing file = %v, want ErrNotExist", err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	go func() {
		_, _ = w.WriteString("secret")
		_ = w.Close()
	}()
	// This is the path that a shell passes for <(command).
	if b, err := ReadFile(filepath.Join("/dev/fd", fd(r)), 8); err != nil || string(b) != "secret" {
		t.Errorf("ReadFile of a pipe = %q, %v, want \"secret\"", b, err)
	}
}

func fd(f *os.File) (number string) {
	if c, err := f.SyscallConn(); err == nil {
		_ = c.Control(func(n uintptr) { number = strconv.Itoa(int(n)) })
	}
	return number
}
