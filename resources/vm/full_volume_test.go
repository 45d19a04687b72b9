package vm_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"quorate/resources/vm"
	"quorate/test/kit/fullfs"
	"quorate/test/kit/wait"
)

// writesAtBoot is a boot sector that writes itself to the sector 2048 of its disk, and halts.
var writesAtBoot = []byte{
	0x31, 0xc0, 0x8e, 0xd8, // xor ax, ax; mov ds, ax
	0xbe, 0x10, 0x7c, 0xb4, 0x43, 0xcd, 0x13, // mov si, packet; mov ah, 43h (extended write); int 13h
	0xf4, 0xeb, 0xfd, 0, 0, // hlt; jmp to hlt
	16, 0, 1, 0, 0x00, 0x7c, 0, 0, 0x00, 0x08, 0, 0, 0, 0, 0, 0, // packet: one sector from 0:7c00 to LBA 2048
	510: 0x55, 0xaa,
}

func TestMachineThatIsPausedOnAFullVolumeMovesAndContinues(t *testing.T) {
	for _, format := range []string{"raw", "qcow2"} {
		t.Run(format, func(t *testing.T) { movePausedMachine(t, format) })
	}
}

// convertDisk copies a disk to a file of a format.
func convertDisk(t *testing.T, path, format, to string) {
	t.Helper()
	if out, err := exec.Command("qemu-img", "convert", "-U", "-O", format, path, to).CombinedOutput(); err != nil {
		t.Fatalf("converting %s: %v: %s", path, err, out)
	}
}

func movePausedMachine(t *testing.T, format string) {
	root := t.TempDir()
	fullfs.Mount(t, root, 8)
	l := blankMachine(t, root, 4<<20)
	raw := filepath.Join(t.TempDir(), "raw")
	if err := errors.Join(os.WriteFile(raw, writesAtBoot, 0o640), os.Truncate(raw, 4<<20)); err != nil {
		t.Fatal(err)
	}
	convertDisk(t, raw, format, l.disk())
	l.settings.Disks[0].Format = format
	fullfs.Fill(t, root)
	m := start(t, newHost(t, runDir(t)), l)
	wait.For(t, "the VM is paused for lack of space", func() bool {
		st, err := m.Status(t.Context())
		return err == nil && st.Status == "io-error"
	})
	to := goOver(t, m, l, filepath.Join(t.TempDir(), "sql01"), 7)
	if _, err := os.Stat(l.folder); !errors.Is(err, fs.ErrNotExist) || fullfs.Free(t, root) == 0 {
		t.Errorf("the old directory: %v, with %d bytes free; want it removed, and free space", err, fullfs.Free(t, root))
	}
	if err := m.Cont(t.Context()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the write that had failed is on the new disk", func() bool {
		convertDisk(t, to.disk(), "raw", raw)
		data, _ := os.ReadFile(raw)
		return len(data) > 1<<20 && bytes.HasPrefix(data[1<<20:], writesAtBoot)
	})
}

func TestDirectoryOnAFullVolumeIsRemovedOnlyForItsOwnMove(t *testing.T) {
	root := t.TempDir()
	fullfs.Mount(t, root, 1)
	l := blankMachine(t, root, 1<<20)
	fullfs.Fill(t, root)
	h, err := vm.NewHome(l.settings, l.folder, filepath.Join(t.TempDir(), "sql01"), 7, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(h.Make(t.Context(), false), h.Settle()); err != nil {
		t.Fatal(err)
	}
	for _, move := range []uint64{6, 8, 7} {
		err := vm.RemoveHome(l.folder, move)
		if _, absent := os.Stat(l.folder); err != nil || (absent != nil) != (move == 7) {
			t.Errorf("after move 7, RemoveHome for move %d = %v, Stat = %v; want nil, and the directory removed for move 7 and no other",
				move, err, absent)
		}
	}
}
