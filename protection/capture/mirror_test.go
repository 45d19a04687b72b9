package capture_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"quorate/protection"
	"quorate/resources/vm"
	"quorate/test/kit/wait"
)

// startMirror begins a storage move, and returns its directory.
func (l *lab) startMirror(speed int64) string {
	to := filepath.Join(l.t.TempDir(), "mail")
	must(l.t, os.Mkdir(to, 0o700))
	for _, d := range l.settings.Disks {
		run(l.t, "qemu-img", "create", "-f", d.Format, filepath.Join(to, d.Path), fmt.Sprint(d.Size))
	}
	must(l.t, l.m.Mirror(l.t.Context(), to, 1, speed))
	return to
}

// roots returns the nodes that the devices write to.
func (l *lab) roots() (names []string) {
	nodes, err := l.monitor().QueryTrackedNodes(l.t.Context())
	must(l.t, err)
	for _, n := range nodes {
		if n.Device != "" && strings.HasPrefix(n.Name, "disk") {
			var root string
			must(l.t, l.monitor().Execute(l.t.Context(), "qom-get", map[string]any{"path": n.Device, "property": "drive"}, &root))
			names = append(names, root)
		}
	}
	return names
}

func TestBackupRunsBesideAStorageMove(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.addDisk("scsi.qcow2", "qcow2", vm.SCSI, 16<<20)
	l.start()
	l.scribble()
	to := l.startMirror(0)
	roots, inside := fmt.Sprint(l.roots()), l.inside()
	for _, method := range []protection.Method{protection.Full, protection.Bitmap} {
		l.scribble()
		moment := l.now()
		l.equal(l.backUp(then(l.source(), l.scribble), method), moment)
	}
	if got := fmt.Sprint(l.roots()); got != roots || !strings.Contains(got, "#block") || l.inside() != inside {
		t.Fatalf("after the backups the devices write to %s, want the mirrors' filters %s; QEMU has\n%s, want\n%s",
			got, roots, l.inside(), inside)
	}
	l.scribble()
	want := l.now()
	wait.For(t, "the disks are equal", func() bool {
		_, _, equal, err := l.m.Mirrored(t.Context())
		must(t, err)
		return equal
	})
	must(t, l.m.HoldMirror(t.Context()))
	must(t, l.m.EndMirror(t.Context(), 1, to))
	l.folder = to
	for _, d := range l.settings.Disks {
		run(t, "qemu-img", "compare", "-U", "-f", d.Format, "-F", "raw", filepath.Join(to, d.Path), filepath.Join(want, d.Path))
	}
	l.equal(l.backUp(l.source(), protection.Bitmap), want)
}

func TestBackupOutlivesTheMirrorBelowIt(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.start()
	l.scribble()
	roots, moment := fmt.Sprint(l.roots()), l.now()
	l.startMirror(1)
	point := l.backUp(then(l.source(), func() {
		must(t, l.monitor().JobCancel(t.Context(), "storage-1-0"))
		wait.For(t, "the mirror has ended", func() bool { _, _, _, err := l.m.Mirrored(t.Context()); return err != nil })
		l.scribble()
	}), protection.Full)
	l.equal(point, moment)
	must(t, l.m.EndMirror(t.Context(), 1, ""))
	if got := fmt.Sprint(l.roots()); got != roots {
		t.Errorf("the devices write to %s, want %s", got, roots)
	}
}
