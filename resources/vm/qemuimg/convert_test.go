package qemuimg

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"quorate/test/kit/skip"
)

// TestImageLeadsQEMUToNoOtherFile checks that qemu-img cannot reach another host file, even through an image
// that was mistaken for self-contained.
func TestImageLeadsQEMUToNoOtherFile(t *testing.T) {
	skip.IfShort(t)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	secret := at("secret")
	if err := os.WriteFile(secret, bytes.Repeat([]byte("secret"), 1<<20), 0o644); err != nil {
		t.Fatal(err)
	}
	for name, args := range map[string][]string{
		"qcow2":   {"-f", "qcow2", "-F", "raw", "-b", secret, at("qcow2")},
		"outside": {"-f", "qcow2", "-o", "data_file=" + at("data") + ",data_file_raw=on", at("outside"), "1M"},
		"qed":     {"-f", "qed", "-F", "raw", "-b", secret, at("qed")},
		"qcow":    {"-f", "qcow", "-b", secret, "-F", "raw", at("qcow")},
	} {
		if _, err := exec.LookPath("qemu-img"); err != nil {
			t.Skip("qemu-img is not here; install Debian's qemu-utils")
		}
		if out, err := exec.Command("qemu-img", append([]string{"create"}, args...)...).CombinedOutput(); err != nil {
			t.Fatalf("qemu-img create for %s failed: %v: %s", name, err, out)
		}
		refused(t, at(name), map[string]string{"outside": "qcow2"}[name])
	}
	description := "# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\n\n" +
		"# Extent description\nRW 2048 FLAT \"" + secret + "\" 0\n"
	if err := os.WriteFile(at("flat"), []byte(description), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, at("flat"), "vmdk")
}

// refused checks that an image is refused when read in a format, by default the format of its file name.
func refused(t *testing.T, path, driver string) {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if driver == "" {
		driver = filepath.Base(path)
	}
	src := &Source{file: f, name: path, driver: driver, size: 1 << 20}
	if size, err := src.inspect(t.Context()); err == nil {
		t.Errorf("inspect of %s = %d bytes, want an error", path, size)
	}
	to, err := os.Create(filepath.Join(t.TempDir(), "disk"))
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	err = src.convert(t.Context(), to, func(int64) {})
	if got, readErr := os.ReadFile(to.Name()); err == nil || readErr != nil || bytes.Contains(got, []byte("secret")) {
		t.Errorf("convert of %s = %v (ReadFile: %v), want an error and none of the other file's data on the disk", path, err, readErr)
	}
}
