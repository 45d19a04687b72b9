package imports

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPasswordOfASourceInACodePageIsRefused(t *testing.T) {
	flags := &sourceFlags{passwordFile: filepath.Join(t.TempDir(), "password.txt")}
	if err := os.WriteFile(flags.passwordFile, []byte("gr\xfcn\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := flags.readSecrets(); !strings.Contains(fmt.Sprint(err), "save it as UTF-8") {
		t.Errorf("reading a password in Windows-1252 = %v, want the advice to save it as UTF-8", err)
	}
}
