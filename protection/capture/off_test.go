package capture_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/protection"
	"quorate/protection/capture"
	"quorate/resources/vm"
)

func (l *lab) off() protection.Source {
	var disks []capture.OffDisk
	for _, d := range l.settings.Disks {
		files, formats, err := l.host.OpenDisk(l.folder, d)
		must(l.t, err)
		disk := capture.OffDisk{Name: d.Path}
		for i, f := range files {
			l.t.Cleanup(func() { f.Close() })
			disk.Layers = append(disk.Layers, capture.Layer{File: f, Format: formats[i]})
		}
		disks = append(disks, disk)
	}
	return capture.Off("qemu-system-x86_64", disks, map[string][]byte{"settings.yaml": []byte("name: mail")})
}

func TestStoppedVM(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	l.addDisk("top.qcow2", "qcow2", vm.SCSI, 16<<20)
	in := func(file string) string { return filepath.Join(l.folder, file) }
	run(t, "qemu-img", "create", in("основа.raw"), "8M")
	run(t, "qemu-io", "-f", "raw", "-c", "write -P 7 0 6M", in("основа.raw"))
	run(t, "qemu-img", "rebase", "-u", "-b", "основа.raw", "-F", "raw", in("top.qcow2"))
	l.start()
	l.scribble()
	l.equal(l.backUp(l.source(), protection.Full), l.now())
	if _, err := l.write(l.off()); !errors.Is(err, capture.ErrInUse) {
		t.Errorf("offline backup of a running VM = %v, want ErrInUse", err)
	}
	l.scribble()
	moment := l.now()
	must(t, l.m.Quit(t.Context()))
	p := l.backUp(l.off(), protection.Compare)
	l.equal(p, moment)
	if p.Consistency != protection.Off || len(p.Files) != 1 || p.Stored() > 3<<20 {
		t.Errorf("restore point = %+v, want consistency Off, one file and at most 3 MiB", p)
	}
	for what, meanwhile := range map[string]func(){
		"runs": l.start,
		"ran":  func() { l.start(); l.scribble(); must(t, l.m.Quit(t.Context())) },
	} {
		if _, err := l.write(then(l.off(), meanwhile)); !errors.Is(err, capture.ErrInUse) {
			t.Errorf("offline backup during which the VM %s = %v, want ErrInUse", what, err)
		}
		must(t, l.m.Kill(t.Context()))
	}
}

// TestImageOpensNoOtherFile checks that files which an image refers to are never opened.
func TestImageOpensNoOtherFile(t *testing.T) {
	l := newLab(t, t.TempDir(), vm.Hardware{})
	secret, image := filepath.Join(l.folder, "secret"), filepath.Join(l.folder, "image")
	source := func() protection.Source {
		f, err := os.Open(image)
		must(t, err)
		t.Cleanup(func() { f.Close() })
		return capture.Off("qemu-system-x86_64", []capture.OffDisk{{Name: "image", Layers: []capture.Layer{{File: f, Format: "qcow2"}}}}, nil)
	}
	run(t, "qemu-img", "create", "-f", "qcow2", "-o", "data_file_raw=on,data_file="+secret, image, "1M")
	must(t, os.Chmod(secret, 0o600))
	if _, err := l.write(source()); err == nil || !strings.Contains(err.Error(), "Permission denied") {
		t.Errorf("backup of an image with an external data file = %v, want \"Permission denied\"", err)
	}
	must(t, os.WriteFile(secret, []byte(strings.Repeat("secret..", 1<<17)), 0o600))
	run(t, "qemu-img", "create", "-f", "qcow2", "-b", secret, "-F", "raw", image)
	if p := l.backUp(source(), protection.Full); p.Disks[0].Read != 0 {
		t.Errorf("backup of an image with a backing file = %+v, want 0 bytes read", p.Disks)
	}
}

// TestThinDiskThatIsOff puts data at the boundaries of the steps in which holes are scanned.
func TestThinDiskThatIsOff(t *testing.T) {
	const size, block = 1 << 40, protection.BlockSize
	l := newLab(t, t.TempDir(), vm.Hardware{})
	// qemu-img allocates the first block of a raw file.
	offsets := []int64{0, 128<<20 - block, 256 << 20, 1<<30 + 384<<20, 9<<30 - block, size - block}
	for _, format := range []string{"raw", "qcow2"} {
		image := filepath.Join(l.folder, "thin."+format)
		run(t, "qemu-img", "create", "-f", format, image, fmt.Sprint(size))
		var want []protection.Extent
		for _, at := range offsets {
			run(t, "qemu-io", "-f", format, "-c", fmt.Sprintf("write -P 7 %d 512", at+block/2), image)
			want = append(want, protection.Extent{Offset: at, Length: block})
		}
		f, err := os.Open(image)
		must(t, err)
		disks := []capture.OffDisk{{Name: "thin", Layers: []capture.Layer{{File: f, Format: format}}}}
		s, err := capture.Off("qemu-system-x86_64", disks, nil)(t.Context(), protection.Base{})
		must(t, err)
		began := time.Now()
		got, _, err := s.Disks()[0].Extents(t.Context())
		t.Logf("%s: the data was found in %v", format, time.Since(began))
		must(t, errors.Join(err, s.Close(t.Context(), false), f.Close()))
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the extents %v, want %v", format, got, want)
		}
	}
}
