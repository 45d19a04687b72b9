package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	"quorate/resources/vm"
)

// hostTree is a host with volumes, a media directory and a secret file.
type hostTree struct {
	hostFiles
	root, secret string
}

func newHostTree(t *testing.T) hostTree {
	t.Helper()
	root := t.TempDir()
	h := hostTree{
		hostFiles{storage: filepath.Join(root, "ClusterStorage"), media: filepath.Join(root, "iso")}, root, filepath.Join(root, "secret"),
	}
	for _, dir := range []string{
		"ClusterStorage/Volume1/web", "ClusterStorage/Volume1/.media", "ClusterStorage/Volume1/web2", "ClusterStorageX", "iso", "srv",
	} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o750); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{
		"secret", "ClusterStorage/Volume1/.media/a.iso", "ClusterStorage/Volume1/web/web.yaml", "ClusterStorage/Volume1/web/disk0.raw",
		"ClusterStorage/Volume1/web2/disk0.raw", "ClusterStorage/Volume1/b.iso", "ClusterStorageX/a.iso", "iso/Диск 1.iso", "srv/b.iso",
	} {
		h.write(t, file, file)
	}
	return h
}

func (h hostTree) write(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(h.root, file), []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
}

func (h hostTree) link(t *testing.T, to, from string) {
	t.Helper()
	if err := os.Symlink(to, filepath.Join(h.root, from)); err != nil {
		t.Fatal(err)
	}
}

// TestFilesOverTheNetwork checks that remote administrators can use files on the volumes and in the media
// directory, but no path or symlink that leads elsewhere.
func TestFilesOverTheNetwork(t *testing.T) {
	h := newHostTree(t)
	h.link(t, h.secret, "ClusterStorage/Volume1/out.iso")
	h.link(t, "/", "ClusterStorage/Volume1/root")
	h.link(t, filepath.Join(h.storage, "Volume1/.media/a.iso"), "ClusterStorage/Volume1/in.iso")
	if err := unix.Mkfifo(filepath.Join(h.storage, "Volume1/pipe.iso"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"ClusterStorage/Volume1/.media/a.iso":   "",
		"ClusterStorage/Volume1/web/disk0.raw":  "",
		"ClusterStorage/Volume1/web/../in.iso":  "",
		"iso/Диск 1.iso":                        "",
		"secret":                                "is not below",
		"srv/b.iso":                             "is not below",
		"ClusterStorage/../secret":              "is not below",
		"ClusterStorageX/a.iso":                 "is not below",
		"none":                                  "is not below", // the error must not reveal that the file is missing
		"ClusterStorage/Volume1/out.iso":        "a link to a file that is not below",
		"ClusterStorage/Volume1/root/etc/hosts": "a link to a file that is not below",
		"ClusterStorage/Volume1/pipe.iso":       "but a pipe",
		"ClusterStorage/Volume1/web":            "but a folder",
		"ClusterStorage/Volume1/none.iso":       "there is no file",
	} {
		path = h.root + "/" + path
		f, err := h.openShared(path)
		if err == nil {
			f.Close()
		}
		if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), path)) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
		if elsewhere := strings.Contains(want, "not below"); elsewhere &&
			(connect.CodeOf(err) != connect.CodePermissionDenied || !strings.Contains(err.Error(), "clusterctl media add FILE")) {
			t.Errorf("%s: error = %v, want PermissionDenied that suggests `clusterctl media add FILE`", path, err)
		}
	}
}

// TestNoPathLeadsOut checks that no path composed of the host's file names opens a file outside the
// directories that VMs may use.
func TestNoPathLeadsOut(t *testing.T) {
	h := newHostTree(t)
	h.link(t, "..", "ClusterStorage/Volume1/up")
	h.link(t, h.root, "ClusterStorage/Volume1/all")
	h.link(t, "../../secret", "ClusterStorage/Volume1/.media/b.iso")
	parts := []string{
		"ClusterStorage", "Volume1", ".media", "web", "disk0.raw", "a.iso", "b.iso", "up", "all", "..", ".", "", "secret", "iso", "srv",
		"Диск 1.iso",
	}
	rapid.Check(t, func(t *rapid.T) {
		path := h.root + "/" + strings.Join(rapid.SliceOfN(rapid.SampledFrom(parts), 1, 9).Draw(t, "parts"), "/")
		f, err := h.openShared(path)
		if err != nil {
			return
		}
		defer f.Close()
		text, err := os.ReadFile(fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
		if err != nil || !strings.HasPrefix(string(text), "ClusterStorage/") && !strings.HasPrefix(string(text), "iso/") {
			t.Fatalf("opening %s read %q, %v, want a file in ClusterStorage or iso", path, text, err)
		}
	})
}

// TestFilesThatSettingsName checks that settings may always name files on the volumes, and other files only
// if root alone can write the settings.
func TestFilesThatSettingsName(t *testing.T) {
	h := newHostTree(t)
	folder := filepath.Join(h.storage, "Volume1/web")
	h.link(t, h.secret, "ClusterStorage/Volume1/web/linked.raw")
	h.link(t, h.secret, "ClusterStorage/Volume1/out.raw")
	h.link(t, "../out.raw", "ClusterStorage/Volume1/web/over.raw")
	open := func(path string) error {
		f, err := h.forMachine(folder, path)
		if err == nil {
			f.Close()
		}
		return err
	}
	always, never := []string{
		folder + "/disk0.raw", filepath.Join(h.storage, "Volume1/.media/a.iso"), filepath.Join(h.storage, "Volume1/b.iso"),
		filepath.Join(h.media, "Диск 1.iso"),
	}, []string{folder + "/over.raw", filepath.Join(h.storage, "Volume1/out.raw")}
	roots := []string{h.secret, "/dev/null", folder + "/linked.raw", folder + "/../web2/disk0.raw"}
	check := func(what string, byRoot bool) {
		t.Helper()
		for _, path := range always {
			if err := open(path); err != nil {
				t.Errorf("%s: open(%s) = %v, want nil", what, path, err)
			}
		}
		for _, path := range never {
			if err := open(path); err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("%s: open(%s) = %v, want an error that names the path", what, path, err)
			}
		}
		for _, path := range roots {
			if err := open(path); (err == nil) != byRoot {
				t.Errorf("%s: open(%s) = %v, want success: %v", what, path, err, byRoot)
			}
		}
	}
	check("settings of root's", true)
	if err := open(h.root + "/none"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("opening a missing file = %v, want ErrNotExist", err)
	}
	for what, change := range map[string]func() error{
		"settings that all can write": func() error { return os.Chmod(vm.SettingsPath(folder), 0o666) },
		"a folder that all can write": func() error { return os.Chmod(folder, 0o777) },
		"settings of somebody else's": func() error { return os.Chown(vm.SettingsPath(folder), 65534, 65534) },
		"a folder of somebody else's": func() error { return os.Chown(folder, 65534, 65534) },
	} {
		if err := change(); err != nil {
			t.Skip("it takes root:", err)
		}
		check(what, false)
		if err := errors.Join(os.Chown(folder, 0, 0), os.Chown(vm.SettingsPath(folder), 0, 0), os.Chmod(folder, 0o750),
			os.Chmod(vm.SettingsPath(folder), 0o640)); err != nil {
			t.Fatal(err)
		}
	}
	check("settings of root's again", true)
	// If a file server maps all files to another user, that user owns the volume too.
	if err := errors.Join(os.Chown(filepath.Dir(folder), 65534, 65534), os.Chown(folder, 65534, 65534),
		os.Chown(vm.SettingsPath(folder), 65534, 65534)); err != nil {
		t.Fatal(err)
	}
	if err := open(folder + "/../web2/disk0.raw"); err != nil {
		t.Error(err)
	}
	if err := open(h.secret); err == nil {
		t.Error("settings that belong to the volume's non-root owner opened a file of the host")
	}
	if err := os.Lchown(folder+"/linked.raw", 65534, 65534); err != nil {
		t.Fatal(err)
	}
	if err := open(folder + "/linked.raw"); err == nil {
		t.Error("a symlink that belongs to another user opened a file of the host")
	}
}
