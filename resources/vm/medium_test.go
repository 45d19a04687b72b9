package vm

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"uuid"

	"quorate/host/qemu/qmp"
)

// lockedDrive is a drive that the guest unlocks after the given number of polls, or never if that is 0.
type lockedDrive struct {
	trays
	after, looked int
}

// QueryDrives implements trays.
func (l *lockedDrive) QueryDrives(context.Context) ([]qmp.Drive, error) {
	l.looked++
	return []qmp.Drive{{ID: "cd", Locked: true, Open: l.after != 0 && l.looked >= l.after}}, nil
}

// OpenTray implements trays.
func (l *lockedDrive) OpenTray(_ context.Context, _ string, force bool) error {
	if force {
		l.after = 1
	}
	return nil
}

// TestGuestIsAskedToReleaseItsISO checks that openTray waits for a guest that releases its ISO image, fails if
// the guest does not, and does not wait with force.
func TestGuestIsAskedToReleaseItsISO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := openTray(t.Context(), &lockedDrive{after: 20}, "cd", false); err != nil {
			t.Errorf("openTray with a guest that unlocks the drive = %v, want nil", err)
		}
		if err := openTray(t.Context(), &lockedDrive{}, "cd", false); !errors.Is(err, ErrMediumInUse) {
			t.Errorf("openTray with a locked drive = %v, want ErrMediumInUse", err)
		}
		if err := openTray(t.Context(), &lockedDrive{}, "cd", true); err != nil {
			t.Errorf("by force: %v", err)
		}
	})
}

// resetDrive is a drive whose guest resets the controller before one of the commands.
type resetDrive struct {
	qmp.Drive
	commandsUntilReset int
}

func (r *resetDrive) count() {
	if r.commandsUntilReset == 0 {
		r.Open = false
	}
	r.commandsUntilReset--
}

func (r *resetDrive) QueryDrives(context.Context) ([]qmp.Drive, error) {
	r.count()
	return []qmp.Drive{r.Drive}, nil
}

func (r *resetDrive) OpenTray(context.Context, string, bool) error {
	r.Open = true
	return nil
}

func (r *resetDrive) CloseTray(context.Context, string) error {
	r.Open = false
	return nil
}

func (r *resetDrive) RemoveMedium(ctx context.Context, id string) error {
	return r.InsertMedium(ctx, id, "")
}

func (r *resetDrive) InsertMedium(_ context.Context, _, node string) error {
	r.count()
	if !r.Open {
		return errors.New("the tray is not open")
	}
	r.Medium.Name = node
	return nil
}

func TestISOIsChangedWhileTheGuestResetsItsController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for commands := range 3 {
			r := &resetDrive{Medium: qmp.BlockNode{Name: "iso"}, commandsUntilReset: commands}
			if err := exchange(t.Context(), r, r.Drive, "iso-2", false); err != nil || r.Open || r.Medium.Name != "iso-2" {
				t.Errorf("exchange with a reset after %d commands = %v, %+v; want iso-2 in a closed drive", commands, err, r.Drive)
			}
		}
	})
}

// TestISOIsSetInTheSettings checks that setting the ISO image leaves the rest of the settings file as it
// was written.
func TestISOIsSetInTheSettings(t *testing.T) {
	root := t.TempDir()
	if _, err := Create(t.Context(), root, spec("sql01")); err != nil {
		t.Fatal(err)
	}
	folder := filepath.Join(root, "sql01")
	before, err := os.ReadFile(SettingsPath(folder))
	if err != nil {
		t.Fatal(err)
	}
	before = append([]byte("# Ask Ann before you change this.\n"), before...)
	if err := errors.Join(os.WriteFile(SettingsPath(folder), before, 0), os.Chmod(SettingsPath(folder), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ set, want string }{
		{"/srv/a: b.iso", "/srv/a: b.iso"}, {filepath.Join(folder, "own.iso"), "own.iso"}, {"", ""}, {"", ""},
	} {
		if err := SetMedium(folder, c.set); err != nil {
			t.Fatal(err)
		}
		if s, err := Load(folder); err != nil || s.ISO != c.want {
			t.Errorf("after SetMedium(%q), ISO = %q, %v; want %q", c.set, s.ISO, err, c.want)
		}
	}
	after, err := os.ReadFile(SettingsPath(folder))
	if err != nil || string(after) != string(before) {
		t.Errorf("settings after the SetMedium calls (ReadFile: %v):\n%s\nwant\n%s", err, after, before)
	}
	if info, err := os.Stat(SettingsPath(folder)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode of the settings = %v, %v; want 0600", info.Mode(), err)
	}
	if left := entries(t, folder); len(left) != 2 {
		t.Errorf("files after SetMedium = %q, want 2", left)
	}
}

// TestOnlyBootDeviceCannotBeEjected checks that the ISO image cannot be removed from a VM that has no other
// boot device.
func TestOnlyBootDeviceCannotBeEjected(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "live")
	text, err := Settings{
		Name: "live", UUID: uuid.New().String(), MachineType: DefaultMachineType, CPUModel: DefaultCPUModel, MemoryMiB: 64, CPUs: 1,
		ISO: "/srv/live.iso",
	}.Encode()
	if err := errors.Join(err, os.Mkdir(folder, 0o700), os.WriteFile(SettingsPath(folder), text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := SetMedium(folder, ""); err == nil || !strings.Contains(err.Error(), "nothing to boot from") {
		t.Errorf("removing the only boot image = %v, want \"nothing to boot from\"", err)
	}
}
