package witness

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestLogOnAShareIsNotALink(t *testing.T) {
	private, log := filepath.Join(t.TempDir(), "private"), filepath.Join(t.TempDir(), logPrefix+"1")
	if err := errors.Join(os.WriteFile(private, make([]byte, 1<<20), 0o600), os.Symlink(private, log)); err != nil {
		t.Fatal(err)
	}
	if dev, err := (mounted{calls: newCalls()}).OpenLog(t.Context(), log, 0); err == nil {
		t.Errorf("the file to which a link leads was opened as the log; Close = %v", dev.Close())
	}
}
