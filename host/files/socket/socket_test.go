package socket

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestSocketsAreReachedHoweverLongTheirPaths(t *testing.T) {
	for name, folder := range map[string]string{"short": "m", "long": strings.Repeat("Б", 63)} {
		dir := filepath.Join(t.TempDir(), folder)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, "qmp-spare.sock")
		if _, err := Dial(t.Context(), path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: Dial without a listener = %v, want ErrNotExist", name, err)
		}
		l, err := Listen(path)
		if err != nil {
			t.Fatalf("Listen in %s: %v", name, err)
		}
		go func() {
			c, err := l.Accept()
			if err == nil {
				_, _ = io.WriteString(c, "there")
				_ = c.Close()
			}
		}()
		c, err := Dial(context.Background(), path)
		if err != nil {
			t.Fatalf("Dial in %s: %v", name, err)
		}
		if got, err := io.ReadAll(c); string(got) != "there" || err != nil {
			t.Errorf("read from the socket in %s = %q, %v, want \"there\"", name, got, err)
		}
		_, _ = c.Close(), l.Close()
	}
}
