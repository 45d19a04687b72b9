package knowndir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/procfs"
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
	all := []*procfs.MountInfo{{MountPoint: "/", Source: "/dev/sda1", Root: "/"}, {MountPoint: strings.ReplaceAll(dir, " ", `\040`), Source: "nas:/iso", Root: "/"}}
	mounted := false
	toggleMount := func() {
		must(os.Rename(dir, dir+".swap"))
		must(os.Rename(hidden, dir))
		must(os.Rename(dir+".swap", hidden))
		mounted = !mounted
	}
	want := func(when, refusal string) {
		t.Helper()
		err := check(state, dir, func() ([]*procfs.MountInfo, error) { return all[:map[bool]int{false: 1, true: 2}[mounted]], nil })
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
