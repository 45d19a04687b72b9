package vm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/resources/vm"
)

func TestOnlySharedBasesComeFromAUser(t *testing.T) {
	folder, private := besideTheNode(t)
	volume := filepath.Dir(folder)
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), IsShared: func(path string) bool { return strings.HasPrefix(path, volume+"/") }})
	succeed(t, err, os.WriteFile(volume+"/template", nil, 0o600), os.Symlink(private+"/secret", volume+"/link"))
	basedOn(t, volume+"/middle", private+"/secret", "raw")
	for _, c := range []struct {
		base, format string
		allowed      bool
	}{
		{volume + "/template", "raw", true},
		{"disk0.raw", "raw", true},
		{"disk0.raw", "qcow2", false},
		{private + "/secret", "raw", false},
		{volume + "/link", "raw", false},
		{volume + "/middle", "qcow2", false},
	} {
		basedOn(t, folder+"/shaped", c.base, c.format)
		if err := h.CheckSharedBases(folder, vm.Disk{Path: "shaped", Format: "qcow2"}); (err == nil) != c.allowed {
			t.Errorf("CheckSharedBases with the %s base %s = %v, want allowed: %v", c.format, c.base, err, c.allowed)
		}
	}
}

// TestCloneGetsNoFileThatItsSourceMayNotHave covers settings that a user wrote: those of the clone belong to root.
func TestCloneGetsNoFileThatItsSourceMayNotHave(t *testing.T) {
	folder, private := besideTheNode(t)
	refused := errors.New("refused")
	h, err := vm.NewHost(vm.Options{RunDir: runDir(t), Open: func(_, path string) (*os.File, error) {
		if strings.HasPrefix(path, private) {
			return nil, refused
		}
		return os.Open(path)
	}})
	text, readErr := vm.ReadSettings(folder)
	succeed(t, err, readErr, os.WriteFile(vm.SettingsPath(folder), append(text, "iso: "+private+"/secret\n"...), 0o600))
	clone := vm.Clone{From: folder, To: filepath.Join(filepath.Dir(folder), "copy"), CheckFiles: h.CheckFiles}
	succeed(t, os.Chmod(vm.SettingsPath(folder), 0o666)) //nolint:gosec // a user may write it
	if _, err := clone.Make(t.Context()); !errors.Is(err, refused) {
		t.Errorf("clone of a user's settings = %v, want the refusal of their ISO image", err)
	}
	succeed(t, os.Chmod(vm.SettingsPath(folder), 0o600))
	if _, err := clone.Make(t.Context()); err != nil {
		t.Errorf("clone of root's settings = %v, want nil", err)
	}
}
