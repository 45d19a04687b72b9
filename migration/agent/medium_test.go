package agent_test

import (
	"os"
	"path/filepath"
	"testing"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/resources/vm"
	"quorate/test/kit/skip"
	"quorate/test/lab/guest"
)

// TestVMMigratesWithItsISOImage checks that a VM migrates with its current ISO image, even if an
// ejected image is gone, and that the target still has the drive.
func TestVMMigratesWithItsISOImage(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t, guest.Options{})
	first, second := filepath.Join(t.TempDir(), "first.iso"), filepath.Join(t.TempDir(), "second.iso")
	for _, path := range []string{first, second} {
		if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l.settings.ISO = first
	l.start(l.s1)
	on := l.s1
	for _, medium := range []string{"", second, ""} {
		m, err := on.host.Lookup(t.Context(), machine)
		if err != nil {
			t.Fatal(err)
		}
		if err := m.ChangeMedium(t.Context(), medium, false); err != nil {
			t.Fatal(err)
		}
		now := l.inDrive(m, medium)
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(first); err != nil {
			t.Fatal(err)
		}
		text, err := now.Encode()
		if err != nil {
			t.Fatal(err)
		}
		l.move(on, migration.Moved, func(c *agent.SourceConfig) { c.Offer.Settings = text })
		l.gone(on)
		on = l.other(on)
		l.ended(on, migration.TargetRuns)
		l.runs(on, 5)
		if m, err = on.host.Lookup(t.Context(), machine); err != nil {
			t.Fatal(err)
		}
		l.inDrive(m, medium)
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if c := l.nothingLost(on); len(c.Boots) != 1 {
		t.Errorf("the guest booted %d times, want once", len(c.Boots))
	}
}

// inDrive puts an ISO image into a VM's drive, and returns the matching settings.
func (l *lab) inDrive(m *vm.Machine, medium string) vm.Settings {
	l.t.Helper()
	s, err := m.Now(l.t.Context())
	if err != nil || s.ISO != medium {
		l.t.Fatalf("%q is in its drive, want %q: %v", s.ISO, medium, err)
	}
	return s
}
