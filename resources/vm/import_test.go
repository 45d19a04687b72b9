package vm

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"quorate/host/image"
)

// imported returns the settings of a VM with the given number of disks.
func imported(name string, disks int) Settings {
	s := Spec{Name: name, MemoryMiB: 64, CPUs: 1, DiskSize: 1 << 20}.settings()
	s.Disks = nil
	for i := range disks {
		s.Disks = append(s.Disks, Disk{Path: "disk" + string(rune('0'+i)) + ".raw", Format: "raw", Size: 1 << 20})
	}
	return s
}

func rawDisk(t *testing.T, path string, size int) []byte {
	t.Helper()
	content := make([]byte, size)
	copy(content[1<<20:], "in the second block")
	copy(content[size-4:], "last")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return content
}

func opened(t *testing.T, path string) *os.File {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// beside opens files in a directory, and none elsewhere.
func beside(t *testing.T, dir string) func(string) (*os.File, error) {
	t.Helper()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root.Open
}

// TestSeveralImagesBecomeOneMachine checks that one VM can be created from images in an archive, split VMware
// images, and an empty disk.
func TestSeveralImagesBecomeOneMachine(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	content := rawDisk(t, at("raw"), 5<<20)
	images := []Image{{}}
	for _, kind := range []string{"twoGbMaxExtentSparse", "twoGbMaxExtentFlat", "monolithicFlat"} {
		qemuImg(t, "convert", "-f", "raw", "-O", "vmdk", "-o", "subformat="+kind, at("raw"), at(kind+".vmdk"))
		images = append(images, Image{Name: kind, File: opened(t, at(kind+".vmdk")), Beside: beside(t, dir)})
	}
	qemuImg(t, "convert", "-f", "raw", "-O", "vmdk", "-o", "subformat=streamOptimized", at("raw"), at("member.vmdk"))
	qemuImg(t, "convert", "-f", "raw", "-O", "vpc", "-o", "subformat=fixed,force_size=on", at("raw"), at("member.vhd"))
	archive, err := os.Create(at("m.ova"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	to := tar.NewWriter(archive)
	for _, name := range []string{"raw", "member.vmdk", "member.vhd"} {
		text, err := os.ReadFile(at(name))
		if err == nil {
			err = to.WriteHeader(&tar.Header{Name: name, Size: int64(len(text)), Mode: 0o600})
		}
		if err != nil {
			t.Fatal(err)
		}
		offset, err := archive.Seek(0, io.SeekCurrent)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := to.Write(text); err != nil {
			t.Fatal(err)
		}
		images = append(images, Image{Name: name, File: archive, Offset: offset, Size: int64(len(text))})
	}
	if err := to.Close(); err != nil {
		t.Fatal(err)
	}
	var done, total int64
	root := t.TempDir()
	s, err := Import(t.Context(), root, imported("a", len(images)), images, func(d, all int64) { done, total = d, all })
	if err != nil {
		t.Fatal(err)
	}
	for i, d := range s.Disks {
		got, err := os.ReadFile(filepath.Join(root, "a", d.Path))
		want := content
		if i == 0 {
			want = make([]byte, 1<<20)
		}
		if err != nil || !bytes.Equal(got, want) || d.Size != int64(len(want)) {
			t.Errorf("%s: disk = %d bytes, %d in the settings, %v; want the image's %d bytes", images[i].Name, len(got), d.Size, err, len(want))
		}
	}
	if total != int64(6*len(content)) || done < total-6*4096 {
		t.Errorf("final progress = %d of %d bytes, want all of %d, to within 4096 per disk", done, total, 6*len(content))
	}
	if back, err := Load(filepath.Join(root, "a")); err != nil || cmp.Diff(s, back) != "" {
		t.Errorf("Load = %+v, %v; want the imported settings", back, err)
	}
}

// TestPartsAreBesideTheirDescription checks that the parts of a split disk must be complete, and in the same
// directory as their descriptor.
func TestPartsAreBesideTheirDescription(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	rawDisk(t, at("raw"), 5<<20)
	qemuImg(t, "convert", "-f", "raw", "-O", "vmdk", "-o", "subformat=monolithicFlat", at("raw"), at("d.vmdk"))
	description, err := os.ReadFile(at("d.vmdk"))
	if err != nil {
		t.Fatal(err)
	}
	secret := filepath.Join(t.TempDir(), "secret")
	if err := errors.Join(os.WriteFile(secret, make([]byte, 6<<20), 0o600), os.Symlink(secret, at("link.vmdk")),
		os.WriteFile(at("short.vmdk"), []byte("short"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for part, want := range map[string]string{
		"gone.vmdk": `"gone.vmdk", which is not in the same directory`, "short.vmdk": "should have 5242880 bytes",
		secret: "escapes", "../secret": "escapes", "link.vmdk": "escapes",
	} {
		if err := os.WriteFile(at("other.vmdk"), []byte(strings.Replace(string(description), "d-flat.vmdk", part, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		root := t.TempDir()
		images := []Image{{Name: "other.vmdk", File: opened(t, at("other.vmdk")), Beside: beside(t, dir)}}
		if _, err := Import(t.Context(), root, imported("a", 1), images, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", part, err, want)
		}
		if left := entries(t, root); len(left) != 0 {
			t.Errorf("%s: files after the failed Import = %q, want none", part, left)
		}
	}
	archive := Image{Name: "cut off", File: opened(t, at("d-flat.vmdk")), Offset: 512, Size: 5 << 20}
	if _, err := archive.Measure(t.Context()); !errors.Is(err, image.ErrUnfit) || !strings.Contains(err.Error(), "transfer it again") {
		t.Errorf("Measure of a truncated archive = %v, want ErrUnfit with \"transfer it again\"", err)
	}
}

// TestUEFIDiskIsDetected checks that a disk that needs UEFI is detected in any image format.
func TestUEFIDiskIsDetected(t *testing.T) {
	dir := t.TempDir()
	raw := filepath.Join(dir, "raw")
	disk := make([]byte, 4<<20)
	copy(disk[512:], "EFI PART")
	disk[512+72], disk[512+84] = 2, 128                                                   // where the partitions are, and the size of an entry
	copy(disk[1024:], "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11\xba\x4b\x00\xa0\xc9\x3e\xc9\x3b") // an EFI system partition
	if err := os.WriteFile(raw, disk, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"raw", "vhdx", "vpc", "qcow2"} {
		path := filepath.Join(dir, "disk."+format)
		qemuImg(t, "convert", "-f", "raw", "-O", format, raw, path)
		if uefi, err := (Image{Name: path, File: opened(t, path)}).NeedsUEFI(t.Context()); !uefi || err != nil {
			t.Errorf("NeedsUEFI for %s = %v, %v; want true", format, uefi, err)
		}
	}
}
