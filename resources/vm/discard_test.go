package vm_test

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/skip"
)

// allocated is the space that an image takes up, in bytes.
func allocated(t *testing.T, image string) int64 {
	t.Helper()
	st, err := os.Stat(image)
	if err != nil {
		t.Fatal(err)
	}
	return st.Sys().(*syscall.Stat_t).Blocks * 512
}

// discards makes QEMU discard blocks of a disk, as a guest's trim does, and checks whether the image shrinks.
func discards(t *testing.T, m *vm.Machine, node, image string) {
	t.Helper()
	q, err := m.Monitor(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var drives []struct {
		Qdev     string
		Inserted struct {
			Node string `json:"node-name"`
		}
	}
	if err := q.Execute(t.Context(), "query-block", nil, &drives); err != nil {
		t.Fatal(err)
	}
	device := ""
	for _, d := range drives {
		if d.Inserted.Node == node {
			device = d.Qdev
		}
	}
	const at, size = 56 << 20, 2 << 20 // an area that the guest does not use
	do := func(what string) int64 {
		var said string
		err := q.Execute(t.Context(),
			"human-monitor-command", map[string]any{"command-line": fmt.Sprintf("qemu-io -d %s \"%s %d %d\"", device, what, at, size)}, &said)
		if err != nil || said != "" {
			t.Fatalf("qemu-io %s = %q, %v; want no output", what, said, err)
		}
		return allocated(t, image)
	}
	if written, left := do("write"), do("discard"); left > written-size {
		t.Errorf("%s: the image allocates %d bytes after the trim and %d before, want at least %d fewer", node, left, written, size)
	}
}

// TestTrimMakesTheImageSmaller checks that a trim shrinks the image, also after a storage move.
func TestTrimMakesTheImageSmaller(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	l := newLab(t)
	m := start(t, newHost(t, runDir(t)), l)
	discards(t, m, "disk101", filepath.Join(l.folder, l.settings.Disks[0].Path))
	l = goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	discards(t, m, "disk101-m7", filepath.Join(l.folder, l.settings.Disks[0].Path))
	ticks(t, m, 5)
}
