package capture_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"quorate/protection"
	"quorate/resources/vm"
)

// TestHolesBelowAnOverlayAreNotRead backs up a running VM with a checkpoint. The guest trims a block after the snapshot.
func TestHolesBelowAnOverlayAreNotRead(t *testing.T) {
	withEachQEMU(t, func(t *testing.T, restricted bool) {
		l := newLab(t, t.TempDir(), vm.Hardware{})
		l.restricted = restricted
		l.start()
		l.io(0, "write -q -P 1 0 64k")
		l.io(0, "write -q -P 1 8M 64k")
		q, overlay := l.monitor(), filepath.Join(l.folder, "overlay.qcow2")
		run(t, "qemu-img", "create", "-u", "-f", "qcow2", "-b", l.settings.Disks[0].Path, "-F", "raw", overlay, "64M")
		f, err := os.OpenFile(overlay, os.O_RDWR, 0)
		must(t, err)
		defer f.Close()
		set, err := q.AddDescriptor(t.Context(), f, "overlay")
		must(t, err)
		base, file := fmt.Sprint("disk", l.settings.DiskNumber(0)), map[string]string{
			"driver": "file", "filename": fmt.Sprint("/dev/fdset/", set),
		}
		must(t, q.BlockdevAdd(t.Context(), map[string]any{
			"driver": "qcow2", "node-name": base + "-c1", "backing": nil, "discard": "unmap", "file": file,
		}))
		must(t, q.Execute(t.Context(), "blockdev-snapshot", map[string]string{"node": base, "overlay": base + "-c1"}, nil))
		l.io(0, "write -q -P 2 32M 64k")

		s, err := l.source()(t.Context(), protection.Base{})
		must(t, err)
		defer s.Close(t.Context(), false)
		l.io(0, "discard -q 8M 64k")
		got, _, err := s.Disks()[0].Extents(t.Context())
		must(t, err)
		want := []protection.Extent{{Offset: 0, Length: block}, {Offset: 8 << 20, Length: block}, {Offset: 32 << 20, Length: block}}
		if !slices.Equal(got, want) {
			t.Errorf("Extents = %v, want %v", got, want)
		}
	})
}
