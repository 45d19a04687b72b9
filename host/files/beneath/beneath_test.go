package beneath

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"quorate/host/mounts/mounttable"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// tree returns a directory with vm/disk, vm/sub/disk, secret, and links and a pipe in vm.
func tree(t *testing.T) (top, vm string) {
	t.Helper()
	top = t.TempDir()
	vm = top + "/vm"
	must(t, os.MkdirAll(vm+"/sub", 0o700), os.WriteFile(vm+"/disk", nil, 0o600), os.WriteFile(vm+"/sub/disk", nil, 0o600),
		os.WriteFile(top+"/secret", nil, 0o600), os.Symlink("disk", vm+"/inside"), os.Symlink("sub", vm+"/dir"),
		os.Symlink("..", vm+"/up"), os.Symlink(top+"/secret", vm+"/outside"), os.Symlink("loop", vm+"/loop"), unix.Mkfifo(vm+"/pipe", 0o600))
	return top, vm
}

func TestWhatIsOpened(t *testing.T) {
	_, vm := tree(t)
	for name, c := range map[string]struct {
		open    func(name string) (*os.File, error)
		allowed string
	}{
		"Open":   {func(n string) (*os.File, error) { return Open(vm, n, os.O_RDONLY, 0) }, "disk sub/disk inside dir/disk"},
		"File":   {func(n string) (*os.File, error) { return File(vm+"/"+n, os.O_RDONLY, 0) }, "disk sub/disk dir/disk up/secret ../secret"},
		"Subdir": {func(n string) (*os.File, error) { return Subdir(vm, n, 0) }, "sub"},
		"Dir":    {func(n string) (*os.File, error) { return Dir(vm + "/" + n) }, "sub dir up .."},
		"Peek": {
			func(n string) (*os.File, error) { return Peek(vm + "/" + n) },
			"disk sub sub/disk inside dir dir/disk up up/secret .. ../secret outside",
		},
	} {
		for path := range strings.FieldsSeq("disk sub sub/disk inside dir dir/disk up up/secret .. ../secret outside loop loop/x pipe none") {
			f, err := c.open(path)
			if want := strings.Contains(" "+c.allowed+" ", " "+path+" "); (err == nil) != want {
				t.Errorf("%s of %s = %v, want success: %v", name, path, err, want)
			}
			if err == nil {
				must(t, f.Close())
			}
		}
	}
	if _, err := Peek(os.DevNull); err == nil {
		t.Error("Peek opened a character device")
	}
}

func TestInKeepsItsDirectory(t *testing.T) {
	top, vm := tree(t)
	err := In(vm, "sub", 0, func(dir string) error {
		must(t, os.Rename(vm+"/sub", vm+"/moved"), os.Symlink(top, vm+"/sub"))
		return os.Remove(filepath.Join(dir, "secret"))
	})
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), vm+"/sub/secret") {
		t.Errorf("removal after the directory became a link = %v, want that %s/sub/secret does not exist", err, vm)
	}
}

// TestOwnLinksAreResolvedAsByTheKernel compares Dir and Canonical with filepath.EvalSymlinks, for random paths.
func TestOwnLinksAreResolvedAsByTheKernel(t *testing.T) {
	top, vm := tree(t)
	must(t, os.Symlink(vm+"/dir", vm+"/sub/absolute"), os.Symlink("../up/vm", vm+"/sub/back"))
	table, err := mounttable.Read()
	must(t, err)
	names := []string{"vm", "sub", "dir", "up", "absolute", "back", "loop", "."}
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // a seeded test
	for range 200 {
		path := top + "/vm"
		for range random.IntN(5) {
			path += "/" + names[random.IntN(len(names))]
		}
		want, wantErr := filepath.EvalSymlinks(path)
		dir, err := Dir(path)
		if (err == nil) != (wantErr == nil) {
			t.Fatalf("Dir(%s) = %v, want %v", path, err, wantErr)
		}
		if err != nil {
			continue
		}
		got, err := RealPath(dir)
		must(t, err, dir.Close())
		if got != want || Canonical(table, path) != want {
			t.Fatalf("%s leads Dir to %s and Canonical to %s, want %s", path, got, Canonical(table, path), want)
		}
	}
}

func TestWhichFileSystemsAreWrittenElsewhere(t *testing.T) {
	table := []mounttable.Mount{
		{Point: "/", Type: "nfs4", Device: "0:20"},
		{Point: "/var", Type: "ext4", Device: "8:1"},
		{Point: "/srv/db", Type: "ext4", Device: "7:0"},
		{Point: "/ClusterStorage/Volume1", Type: "fuse.quorate", Device: "0:50"},
		{Point: "/ClusterStorage/Shared", Type: "gfs2", Device: "253:1"},
	}
	for i, m := range table {
		if got, want := writtenElsewhere(table, m.Device), i >= 2; got != want {
			t.Errorf("writtenElsewhere(%s) = %v, want %v", m.Point, got, want)
		}
	}
}
