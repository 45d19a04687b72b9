package knowndir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/host/mounts/mounttable"
)

func TestBareMountPointIsRefusedOnceItsShareWasSeen(t *testing.T) {
	state, base := t.TempDir(), t.TempDir()
	dir, hidden := filepath.Join(base, "the share"), filepath.Join(base, "hidden")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(dir, 0o700))
	must(os.Mkdir(hidden, 0o700))
	all := []mounttable.Mount{{Point: "/", Source: "/dev/sda1", Root: "/"}, {Point: dir, Source: "nas:/iso", Root: "/"}}
	mounted := false
	toggleMount := func() {
		must(os.Rename(dir, dir+".swap"))
		must(os.Rename(hidden, dir))
		must(os.Rename(dir+".swap", hidden))
		mounted = !mounted
	}
	want := func(when, refusal string) {
		t.Helper()
		_, err := check(state, dir, nil, "", mountsAre(all[:map[bool]int{false: 1, true: 2}[mounted]]...))
		if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("%s: got %v, want %q", when, err, refusal)
		}
	}
	want("before the share was ever mounted", "")
	toggleMount()
	want("with the share", "")
	toggleMount()
	want("with the marker that the bare mount point got at first", "mount nas:/iso on "+dir)
	toggleMount()
	must(os.Remove(filepath.Join(dir, markerFile)))
	want("after the share was emptied", "")
	all[1].Source = "nas2:/iso"
	want("after the share has moved with its files", "")
	toggleMount()
	must(os.RemoveAll(dir))
	want("without the mount point", "mount nas2:/iso")
}

func mountsAre(all ...mounttable.Mount) func() ([]mounttable.Mount, error) {
	return func() ([]mounttable.Mount, error) { return all, nil }
}

// mountPoint is a directory on a new node, on which a share can be mounted.
type mountPoint struct {
	*testing.T
	state, dir, fstab string
	expected          []Record
}

func (m mountPoint) want(when string, mounted bool, refusal string) Record {
	m.Helper()
	all := []mounttable.Mount{{Point: "/", Source: "/dev/sda1", Root: "/", Type: "ext4"}}
	if mounted {
		all = append(all, mounttable.Mount{Point: m.dir, Source: "nas:/iso", Root: "/", Type: "nfs4"})
	}
	r, err := check(m.state, m.dir, m.expected, m.fstab, mountsAre(all...))
	if (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
		m.Errorf("%s: got %v, want %q", when, err, refusal)
	}
	return r
}

func (m mountPoint) mark(id string) {
	m.Helper()
	if err := os.WriteFile(filepath.Join(m.dir, markerFile), []byte(id+"\n"), 0o600); err != nil {
		m.Fatal(err)
	}
}

func TestNewNodeRefusesABareMountPoint(t *testing.T) {
	m := mountPoint{T: t, state: t.TempDir(), dir: t.TempDir()}
	m.want("before the database knows the share", false, "")
	m.expected = []Record{{ID: "SHARE", MountPoint: m.dir, Source: "nas:/iso"}}
	m.want("when the database knows the share", false, "echo SHARE > "+m.dir)
	m.mark("SHARE")
	m.want("after the administrator has chosen the node's own disk", false, "")

	m = mountPoint{T: t, state: t.TempDir(), dir: filepath.Join(t.TempDir(), "not made yet")}
	line := "nas:/iso " + strings.ReplaceAll(m.dir, " ", `\040`) + "/ nfs defaults 0 0\n"
	m.fstab = "/dev/sda1 / ext4 defaults 0 1\n/dev/sda2 none swap sw\n\n#" + line
	m.want("with a comment in fstab", false, "")
	m.fstab += line
	m.want("with the share in fstab", false, "remove it from /etc/fstab")
	m.want("with the share mounted", true, "")
}

func TestShareIsRecognizedWithoutAMarkerOfItsOwn(t *testing.T) {
	m := mountPoint{T: t, state: t.TempDir(), dir: filepath.Join(t.TempDir(), "iso")} // no marker can be written there
	if first := m.want("with a share that takes no marker", true, ""); !first.Remote || first != m.want("again", true, "") {
		t.Errorf("the share has the record %+v, want a remote one that does not change", first)
	}
	m.want("without that share", false, "mount nas:/iso")

	m = mountPoint{T: t, state: t.TempDir(), dir: t.TempDir()}
	local := m.want("on the node's own disk", false, "")
	m.want("after its files were copied to a share", true, "")
	m.mark(local.ID)
	m.want("with the originals of those files", false, "mount nas:/iso")
}

func TestMarkerIsNotReadThroughALink(t *testing.T) {
	dir, secret := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	if err := errors.Join(os.WriteFile(secret, []byte("password"), 0o600), os.Symlink(secret, filepath.Join(dir, markerFile))); err != nil {
		t.Fatal(err)
	}
	found, err := check(t.TempDir(), dir, nil, "", mountsAre(mounttable.Mount{Point: "/", Source: "/dev/sda1", Root: "/"}))
	if kept, _ := os.ReadFile(secret); err != nil || found.ID == "password" || string(kept) != "password" {
		t.Errorf("check = %+v, %v, and the link's target has %q; want another ID, and the target unchanged", found, err, kept)
	}
}
