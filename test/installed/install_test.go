package installed

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// modesIn returns the permissions of the files under root, by their relative paths.
func modesIn(t *testing.T, root string) map[string]fs.FileMode {
	t.Helper()
	modes := map[string]fs.FileMode{}
	err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			modes[path] = info.Mode().Perm()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return modes
}

// checkInstall checks that `make install` installs the files of the unpacked .deb under another prefix, that the units
// name them there, and that existing settings stay.
func checkInstall(t *testing.T, bin, unpacked string) {
	t.Helper()
	const prefix, ownSettings = "/opt/quorate", "name: s1\n"
	root := t.TempDir()
	settings := filepath.Join(root, "etc/quorate/clusterd.yaml")
	if err := os.MkdirAll(filepath.Dir(settings), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(settings, []byte(ownSettings), 0o600); err != nil {
		t.Fatal(err)
	}
	output(t, "make", "-C", "../..", "install", "BIN="+bin, "DESTDIR="+root, "PREFIX="+prefix)

	want := map[string]fs.FileMode{}
	for path, mode := range modesIn(t, unpacked) {
		if rest, found := strings.CutPrefix(path, "usr/"); found {
			path = prefix[1:] + "/" + rest
		}
		want[path] = mode
	}
	if diff := cmp.Diff(want, modesIn(t, root)); diff != "" {
		t.Errorf("the files of make install differ from those of the .deb (-deb +installed):\n%s", diff)
	}
	if text, err := os.ReadFile(settings); string(text) != ownSettings {
		t.Errorf("the existing settings are now %q (%v), want them unchanged", text, err)
	}
	for _, unit := range []string{"clusterd", "noded", "quorate-drain"} {
		text, err := os.ReadFile(root + prefix + "/lib/systemd/system/" + unit + ".service")
		if err != nil || strings.Contains(string(text), "/usr/") || !strings.Contains(string(text), prefix+"/lib/quorate/drain") {
			t.Errorf("%s.service does not name the programs in %s (%v):\n%s", unit, prefix, err, text)
		}
	}
}

func TestInstallRefusesAnUnusablePrefix(t *testing.T) {
	for _, prefix := range []string{"usr/local", "/opt/my programs", "/opt/a,b"} {
		root := t.TempDir()
		out, err := exec.Command("sh", "../../packaging/install", t.TempDir(), root, prefix).CombinedOutput()
		if err == nil || !strings.Contains(string(out), prefix) || len(modesIn(t, root)) > 0 {
			t.Errorf("install with the prefix %q: %v, %s; want a refusal that names it, and no files", prefix, err, out)
		}
	}
}
