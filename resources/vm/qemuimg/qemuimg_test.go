package qemuimg

import (
	"io"
	"os"
	"os/exec"
	"testing"

	"quorate/test/kit/fullfs"
	"quorate/test/kit/skip"
)

// TestRunLeavesNoFileInUse removes a file as soon as qemu-img has seen it. An import does that with a disk that has filled its volume,
// and the next VM needs the space.
func TestRunLeavesNoFileInUse(t *testing.T) {
	skip.IfShort(t)
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	dir := t.TempDir()
	fullfs.Mount(t, dir, 1)
	for round := range 40 {
		disk, err := os.Open(fullfs.Fill(t, dir))
		if err != nil {
			t.Fatal(err)
		}
		format := []string{"raw", "qcow2"}[round%2] // qemu-img fails with the latter
		info := Command{Args: []string{"info", "-f", format, "/disk"}, Files: []File{{Name: "disk", File: disk}}, Said: io.Discard}
		if err := info.Run(t.Context()); (err == nil) != (format == "raw") {
			t.Fatalf("qemu-img info -f %s of a raw disk = %v", format, err)
		}
		disk.Close()
		if err := os.Remove(disk.Name()); err != nil {
			t.Fatal(err)
		}
		if fullfs.Free(t, dir) == 0 {
			t.Fatalf("in round %d the removed file still takes up its space", round)
		}
	}
}
