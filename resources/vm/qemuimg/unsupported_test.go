package qemuimg

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"quorate/host/image"
	"quorate/test/kit/skip"
)

func TestFormatThatTheBuildLacksIsRefusedWithARemedy(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("qemu-img"); err != nil || os.Getuid() != 0 {
		t.Skip("needs root and qemu-img")
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	_, err = (&Source{file: f, name: f.Name(), driver: "omitted"}).inspect(t.Context())
	if !errors.Is(err, image.ErrUnfit) || !strings.Contains(err.Error(), "was built without its format") {
		t.Errorf("inspect with an unsupported format = %v, want ErrUnfit with \"was built without its format\"", err)
	}
}
