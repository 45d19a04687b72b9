package image

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"errors"
	"strings"
	"testing"
)

func with(at int, text string, size int) []byte {
	b := make([]byte, size)
	copy(b[at:], text)
	return b
}

func join(parts ...[]byte) []byte { return bytes.Join(parts, nil) }

// hybrid returns an ISO image that also boots from a USB stick.
func hybrid() []byte {
	b := with(sectorOfISO+1, "CD001", 64<<10)
	copy(b[510:], "\x55\xaa")
	return b
}

func TestKinds(t *testing.T) {
	for want, data := range map[Kind][]byte{
		ISO: hybrid(), Empty: {}, Raw: with(510, "\x55\xaa", 1<<20),
		"qcow": []byte("QFI\xfb\x00\x00\x00\x01"), "qcow2": []byte("QFI\xfb\x00\x00\x00\x03"), "qed": []byte("QED\x00"),
		"vmdk": []byte("# a comment\n\n# Disk DescriptorFile\r\nversion=1"), "vhdx": []byte("vhdxfile"),
		"vhd": with(4096-512, "conectix", 4096-1), "vdi": with(64, "\x7f\x10\xda\xbe", 512),
		"dmg": with(4096-512, "koly", 4096), "gzip": []byte("\x1f\x8b\x08"), "xz": []byte("\xfd7zXZ\x00\x00"),
		"tar": with(257, "ustar\x0000", 1024),
	} {
		if got, err := Of(bytes.NewReader(data), int64(len(data))); got != want || err != nil {
			t.Errorf("%s is taken for %s, %v", want, got, err)
		}
	}
}

func archives(t *testing.T) (ova, zipped []byte) {
	t.Helper()
	var o, z bytes.Buffer
	to, tz := tar.NewWriter(&o), zip.NewWriter(&z)
	for _, name := range []string{"m.ovf", "it's a disk.vmdk", "m.mf"} {
		if err := to.WriteHeader(&tar.Header{Name: name, Size: int64(len(name)), Mode: 0o600}); err != nil {
			t.Fatal(err)
		}
		if _, err := to.Write([]byte(name)); err != nil {
			t.Fatal(err)
		}
		w, err := tz.Create("folder/" + name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write([]byte(name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(to.Close(), tz.Close()); err != nil {
		t.Fatal(err)
	}
	return o.Bytes(), z.Bytes()
}

// TestErrorsSuggestCommand checks that the error for an unusable file names the command that makes it usable.
func TestErrorsSuggestCommand(t *testing.T) {
	ova, zipped := archives(t)
	child := join([]byte("KDMV"), with(8, "\x01", 508),
		[]byte("# Disk DescriptorFile\nparentCID=12345678\nparentFileNameHint=\"base.vmdk\"\n"))
	child[28], child[36] = 1, 1
	for _, c := range []struct {
		name       string
		data       []byte
		disk, disc string // expected substrings of the errors; empty for no error
	}{
		{"raw.img", with(0, "boots", 1<<20), "", ""},
		{"disk.img", with(510, "\x55\xaa", 1<<20), "", "vm create NAME --image disk.img`"},
		{"/srv/my disk.vhdx", with(0, "vhdxfile", 1<<20), "", "--image '/srv/my disk.vhdx'`"},
		{"install.iso", hybrid(), "--iso", ""},
		{"empty.raw", nil, "is empty", ""},
		{"/srv/debian.raw.xz", []byte("\xfd7zXZ\x00\x00"), "`xz -dc /srv/debian.raw.xz | clusterctl media add - --name debian.raw`", "`xz -dc"},
		{"d.gz", []byte("\x1f\x8b\x08"), "`gzip -dc d.gz | clusterctl media add - --name d`", "gzip"},
		{"m.ova", ova, "`tar -xOf m.ova 'it'\\''s a disk.vmdk' | clusterctl media add - --name 'it'\\''s a disk.vmdk'`", "tar"},
		{"m.zip", zipped, "`unzip -p m.zip 'folder/it'\\''s a disk.vmdk' | clusterctl media add - --name 'it'", "unzip"},
		{
			"/srv/child.vmdk", child, `it needs "base.vmdk". Combine them where all files are available, with ` +
				"`qemu-img convert -O qcow2 /srv/child.vmdk /srv/child-whole.qcow2`", "--image",
		},
		{"diff.vhd", with(60, "\x00\x00\x00\x04", 512), "", ""},
	} {
		if c.name == "diff.vhd" {
			copy(c.data, vhdCookie)
			c.disk, c.disc = "its parent disk", "--image"
		}
		f := bytes.NewReader(c.data)
		_, err := DiskDriver(f, int64(len(c.data)), c.name)
		wantError(t, c.name+" as a disk", err, c.disk)
		wantError(t, c.name+" as a medium", CheckMedium(f, int64(len(c.data)), c.name), c.disc)
	}
}

func wantError(t *testing.T, what string, err error, part string) {
	t.Helper()
	if part == "" && err == nil {
		return
	}
	if part == "" || !errors.Is(err, ErrUnfit) || !strings.Contains(err.Error(), part) {
		t.Errorf("%s: %v, want %q", what, err, part)
	}
}

// FuzzImage checks that format detection never panics, whatever the image's metadata says.
func FuzzImage(f *testing.F) {
	for _, s := range signatures {
		f.Add(with(s.at, s.text, 64<<10))
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		r := bytes.NewReader(data)
		_, _ = DiskDriver(r, int64(len(data)), "x")
		_ = CheckMedium(r, int64(len(data)), "x")
		_ = ParentName(r, int64(len(data)))
		_, head := Preview(data)
		_ = Bootable(head)
	})
}
