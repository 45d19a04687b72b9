//quorate:tier test

package rig

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"quorate/test/kit/skip"
)

func TestBootSectorMatchesItsSource(t *testing.T) {
	if _, err := exec.LookPath("as"); err != nil {
		t.Skip("as is not installed; install Debian's binutils")
	}
	object, built := filepath.Join(t.TempDir(), "guest.o"), filepath.Join(t.TempDir(), "guest.bin")
	for _, argv := range [][]string{{"as", "-o", object, "guest.asm"}, {"ld", "-Ttext=0x7c00", "--oformat", "binary", "-o", built, object}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("run %v: %v: %s", argv, err, out)
		}
	}
	if got, err := os.ReadFile(built); err != nil || !bytes.Equal(got, bootSector) {
		t.Fatalf("guest.bin was not built from guest.asm (%v)", err)
	}
}

// bootUntil runs the guest until it prints the expected report, and returns all reports so far.
func bootUntil(t *testing.T, disk string, wanted func(Report) bool) []Report {
	t.Helper()
	qemu := exec.Command("timeout", "60", "qemu-system-x86_64", "-machine", "q35,accel=tcg", "-m", "32", "-nodefaults", "-display", "none",
		"-serial", "stdio", "-drive", "if=virtio,format=raw,file="+disk)
	console, err := qemu.StdoutPipe()
	if err == nil {
		err = qemu.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() { qemu.Process.Signal(os.Interrupt); qemu.Wait() }()
	var text []byte
	for buf := make([]byte, 4096); ; {
		n, err := console.Read(buf)
		if text = append(text, buf[:n]...); slices.ContainsFunc(ParseReports(text), wanted) {
			return ParseReports(text)
		}
		if err != nil {
			t.Fatalf("the guest ended with %v after:\n%s", err, text)
		}
	}
}

func TestGuestContinuesAndNoticesDamage(t *testing.T) {
	skip.UnlessSuite(t, "drivers")
	if _, err := exec.LookPath("qemu-system-x86_64"); err != nil {
		t.Skip("qemu-system-x86_64 is not installed; install Debian's qemu-system-x86")
	}
	disk := filepath.Join(t.TempDir(), "disk.raw")
	if err := WriteGuest(disk, 1<<20); err != nil {
		t.Fatal(err)
	}
	isCorrupt := func(r Report) bool { return r.Kind == Corrupt }
	first := bootUntil(t, disk, func(r Report) bool { return r.Record.Number == 3 })
	second := bootUntil(t, disk, func(r Report) bool { return r.Kind == Written })
	if second[0].Kind != Booted || second[0].Record.Number < 3 || slices.ContainsFunc(slices.Concat(first, second), isCorrupt) {
		t.Fatalf("the guest reported %v, and %v after a restart; want it to continue without a complaint", first, second)
	}
	intact, err := os.ReadFile(disk)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range []int{1 + 2, 1 + ringSlots + 5} { // record 2, and ballast
		damaged := bytes.Clone(intact)
		clear(damaged[block*blockSize:][:blockSize])
		if err := os.WriteFile(disk, damaged, 0o644); err != nil {
			t.Fatal(err)
		}
		if got := bootUntil(t, disk, func(r Report) bool { return r.Kind == Written }); !slices.ContainsFunc(got, isCorrupt) {
			t.Errorf("block %d was erased, and the guest reported only %v", block, got)
		}
	}
}
