package vm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"uuid"
)

// copied is a VM's directory as an administrator would copy it: the settings file is renamed after the new
// directory, but its contents are unchanged.
func copied(t *testing.T, from, to string) {
	t.Helper()
	text, err := os.ReadFile(SettingsPath(from))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(SettingsPath(to), append([]byte("# a copy\n"), text...), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestCopyIsAnotherMachine checks that a copy is named after its directory, and that duplicate identities are
// detected until the copy gets its own.
func TestCopyIsAnotherMachine(t *testing.T) {
	root := t.TempDir()
	s, err := Create(t.Context(), root, Spec{Name: "web1", MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20, Networks: []string{"clients"}})
	if err != nil {
		t.Fatal(err)
	}
	original, folder := Place{s, filepath.Join(root, "web1")}, filepath.Join(root, "web1-copy")
	copied(t, original.Folder, folder)
	load := func() Place {
		c, err := Load(folder)
		if err != nil {
			t.Fatal(err)
		}
		if c.Name != "web1-copy" {
			t.Fatalf("name of the copy = %s, want web1-copy", c.Name)
		}
		return Place{c, folder}
	}
	copy := load()
	if got := copy.Shares(original); got != "the UUID "+s.UUID {
		t.Errorf("Shares = %q, want the UUID", got)
	}
	copy.UUID = uuid.New().String()
	copy.Networks[0].MAC = strings.ToUpper(copy.Networks[0].MAC)
	if got := copy.Shares(original); got != "the MAC address "+s.Networks[0].MAC {
		t.Errorf("Shares = %q, want the MAC address", got)
	}
	copy.Networks, copy.Disks[0].Path = nil, filepath.Join(original.Folder, "disk0.raw")
	if got := copy.Shares(original); got != "the disk "+copy.Disks[0].Path {
		t.Errorf("Shares = %q, want the disk", got)
	}

	if err := RenewIdentity(folder); err != nil {
		t.Fatal(err)
	}
	if got := load().Shares(original); got != "" {
		t.Errorf("Shares after RenewIdentity = %q, want nothing shared", got)
	}
	text, err := os.ReadFile(SettingsPath(folder))
	if err != nil || !strings.Contains(string(text), "# a copy") || !strings.Contains(string(text), "name: web1-copy") {
		t.Errorf("settings after RenewIdentity (%v), want the comment and the new name:\n%s", err, text)
	}
}
