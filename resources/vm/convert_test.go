package vm

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"quorate/host/image"
)

func qemuImg(t *testing.T, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("qemu-img"); err != nil {
		t.Skip("qemu-img is not here; install Debian's qemu-utils")
	}
	if out, err := exec.Command("qemu-img", args...).CombinedOutput(); err != nil {
		t.Fatalf("qemu-img %q: %v: %s", args, err, out)
	}
}

// TestEveryImageBecomesADisk checks that an image in any format that QEMU reads is copied completely to the
// VM's disk.
func TestEveryImageBecomesADisk(t *testing.T) {
	dir := t.TempDir()
	raw := filepath.Join(dir, "raw")
	content := make([]byte, 5<<20+512)
	copy(content[2<<20:], "in the third block")
	copy(content[len(content)-5:], "last")
	if err := os.WriteFile(raw, content, 0o600); err != nil {
		t.Fatal(err)
	}
	for name, to := range map[string][]string{
		"raw": nil, "qcow": {"qcow"}, "qcow2": {"qcow2"}, "packed qcow2": {"qcow2", "-c"}, "qed": {"qed"}, "vdi": {"vdi"},
		"fixed vdi": {"vdi", "-o", "static=on"}, "vhdx": {"vhdx"},
		"vmdk": {"vmdk"}, "vmdk of an OVA": {"vmdk", "-o", "subformat=streamOptimized"}, "vhd": {"vpc"},
		"fixed vhd":                 {"vpc", "-o", "subformat=fixed"},
		"fixed vhd of its own size": {"vpc", "-o", "subformat=fixed,force_size=on"}, "parallels": {"parallels"},
	} {
		t.Run(name, func(t *testing.T) {
			path := raw
			if to != nil {
				path = filepath.Join(t.TempDir(), "an image, of "+name) // contains a comma, which separates QEMU options
				qemuImg(t, append([]string{"convert", "-f", "raw", "-O", to[0]}, append(to[1:], raw, path)...)...)
			}
			root := t.TempDir()
			sp := spec("a")
			var done, total int64
			sp.Image = path
			sp.DiskSize = 0
			sp.Copied = func(d, all int64) { done, total = d, all }
			s, err := Create(t.Context(), root, sp)
			if err != nil {
				t.Fatal(err)
			}
			got, err := os.ReadFile(filepath.Join(root, "a", "disk0.raw"))
			if err != nil || len(got) < len(content) || !bytes.Equal(got[:len(content)], content) ||
				len(bytes.Trim(got[len(content):], "\x00")) > 0 {
				t.Fatalf("converted disk = %d bytes, %v; want the image's %d bytes followed only by zeros", len(got), err, len(content))
			}
			if size := int64(len(got)); size%4096 != 0 || s.Disks[0].Size != size || size > int64(len(content))+1<<20 {
				t.Errorf("disk size = %d, and %d in the settings; want the same multiple of 4096, at most 1 MiB above the image's size",
					size, s.Disks[0].Size)
			}
			if total != s.Disks[0].Size || done < total-4096 {
				t.Errorf("final progress = %d of %d bytes, want all of %d, to within 4096", done, total, s.Disks[0].Size)
			}
		})
	}
}

// TestTruncatedImageIsRejected matters because qemu-img reads missing data as zeros, which would leave the VM
// with half a disk.
func TestTruncatedImageIsRejected(t *testing.T) {
	dir := t.TempDir()
	raw := filepath.Join(dir, "raw")
	if err := os.WriteFile(raw, bytes.Repeat([]byte("a disk's data, "), 1<<19), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, format := range []string{"qcow2", "qed", "vdi", "vhdx", "vmdk", "vpc", "parallels"} {
		path := filepath.Join(dir, format)
		qemuImg(t, "convert", "-f", "raw", "-O", format, raw, path)
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(path, info.Size()*3/4); err != nil {
			t.Fatal(err)
		}
		root, sp := t.TempDir(), spec("a")
		sp.Image, sp.DiskSize = path, 0
		if _, err := Create(t.Context(), root, sp); err == nil {
			t.Errorf("Create from a truncated %s image succeeded, want an error", format)
		} else if strings.Count(err.Error(), "\n") > 1 {
			t.Errorf("%s: the error has too many lines: %v", format, err)
		}
		if left := entries(t, root); len(left) != 0 {
			t.Errorf("files after the failed Create from %s = %q, want none", format, left)
		}
	}
}

// TestGrowingImageIsRejected covers an image that is still being downloaded.
func TestGrowingImageIsRejected(t *testing.T) {
	path, root := filepath.Join(t.TempDir(), "raw"), t.TempDir()
	content := bytes.Repeat([]byte("a disk's data, "), 1<<18)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	sp := spec("a")
	sp.Image, sp.DiskSize = path, 0
	sp.Copied = func(int64, int64) {
		if err := os.Truncate(path, int64(2*len(content))); err != nil {
			t.Error(err)
		}
	}
	if s, err := Create(t.Context(), root, sp); err == nil || !strings.Contains(err.Error(), "changed during the copy") {
		t.Errorf("Create from a growing image = %+v, %v; want \"changed during the copy\"", s.Disks, err)
	}
	if left := entries(t, root); len(left) != 0 {
		t.Errorf("files after the failed import = %q, want none", left)
	}
}

// TestImageThatIsWrittenIsRejected covers the raw disk of a VM that still runs, whose size stays the same.
func TestImageThatIsWrittenIsRejected(t *testing.T) {
	path, content := filepath.Join(t.TempDir(), "raw"), bytes.Repeat([]byte("a disk's data, "), 1<<18)
	// The clock of a file system is coarse, so the first write is dated back.
	if err := errors.Join(os.WriteFile(path, content, 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(-time.Minute))); err != nil {
		t.Fatal(err)
	}
	sp := spec("a")
	sp.Image, sp.DiskSize = path, 0
	sp.Copied = func(int64, int64) {
		guest, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err == nil {
			_, err = guest.WriteString("new data")
		}
		if err := errors.Join(err, guest.Close()); err != nil {
			t.Error(err)
		}
	}
	if s, err := Create(t.Context(), t.TempDir(), sp); !errors.Is(err, image.ErrUnfit) {
		t.Errorf("Create from an image that is written = %+v, %v; want it refused", s.Disks, err)
	}
}

// TestDeviceHasAnImage imports an image from a block device, such as another hypervisor's logical volume.
func TestDeviceHasAnImage(t *testing.T) {
	path := filepath.Join(t.TempDir(), "image")
	qemuImg(t, "create", "-f", "qcow2", path, "8M")
	out, err := exec.Command("losetup", "--find", "--show", "--read-only", path).Output()
	if err != nil {
		t.Skipf("there is no loop device: %v", err)
	}
	device := strings.TrimSpace(string(out))
	defer func() {
		if err := exec.Command("losetup", "--detach", device).Run(); err != nil {
			t.Error(err)
		}
	}()
	sp := spec("a")
	sp.Image, sp.DiskSize = device, 0
	if s, err := Create(t.Context(), t.TempDir(), sp); err != nil || s.Disks[0].Size != 8<<20 {
		t.Errorf("Create from a device = %+v, %v; want a disk of 8 MiB", s.Disks, err)
	}
}

// TestImageLeadsToNoOtherFile checks that an image cannot refer to another host file in any way. Package
// qemuimg tests what qemu-img itself can read.
func TestImageLeadsToNoOtherFile(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, bytes.Repeat([]byte("secret"), 1<<20), 0o644); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	qemuImg(t, "create", "-f", "qcow2", "-F", "raw", "-b", secret, at("qcow2"))
	qemuImg(t, "create", "-f", "qcow2", "-o", "data_file="+at("data")+",data_file_raw=on", at("outside"), "1M")
	qemuImg(t, "create", "-f", "qed", "-F", "raw", "-b", secret, at("qed"))
	qemuImg(t, "create", "-f", "qcow", "-b", secret, "-F", "raw", at("qcow"))
	qemuImg(t, "create", "-f", "vmdk", at("base.vmdk"), "1M")
	qemuImg(t, "create", "-f", "vmdk", "-F", "vmdk", "-b", at("base.vmdk"), at("child.vmdk"))
	description := "# Disk DescriptorFile\nversion=1\nCID=fffffffe\nparentCID=ffffffff\ncreateType=\"monolithicFlat\"\n\n" +
		"# Extent description\nRW 2048 FLAT \"" + secret + "\" 0\n"
	if err := os.WriteFile(at("flat.vmdk"), []byte(description), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"qcow2", "outside", "qed", "qcow", "child.vmdk", "flat.vmdk"} {
		root, sp := t.TempDir(), spec("a")
		sp.Image, sp.DiskSize = at(name), 0
		_, err := Create(t.Context(), root, sp)
		if !errors.Is(err, image.ErrUnfit) || !strings.Contains(err.Error(), "is incomplete") ||
			!strings.Contains(err.Error(), "qemu-img convert -O qcow2 "+at(name)) {
			t.Errorf("Create from %s = %v, want ErrUnfit with a remedy", name, err)
		}
		if left := entries(t, root); len(left) != 0 {
			t.Errorf("files after the failed Create from %s = %q, want none", name, left)
		}
	}
}
