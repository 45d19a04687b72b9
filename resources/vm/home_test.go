package vm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// housed returns a stopped VM with many kinds of file in its directory.
func housed(t *testing.T) (s Settings, from, to string) {
	t.Helper()
	root := t.TempDir()
	s, err := Create(t.Context(), root, spec("sql01"))
	if err != nil {
		t.Fatal(err)
	}
	from, to = filepath.Join(root, "sql01"), filepath.Join(t.TempDir(), "sql01")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.OpenFile(filepath.Join(from, s.Disks[0].Path), os.O_RDWR, 0)
	must(err)
	_, err = f.WriteAt([]byte("in the disk"), s.Disks[0].Size/2)
	must(errors.Join(err, f.Close()))
	must(os.MkdirAll(filepath.Join(from, "notes", "old"), 0o700))
	must(os.WriteFile(filepath.Join(from, "notes", "old", "a"), []byte("hello"), 0o604))
	must(os.Chmod(filepath.Join(from, "notes", "old", "a"), 0o604))
	must(os.Chown(filepath.Join(from, "notes", "old", "a"), 7, 8))
	must(os.Symlink("notes/old/a", filepath.Join(from, "link")))
	must(os.Lchown(filepath.Join(from, "link"), 7, 8))
	return s, from, to
}

func TestHomeHasAllOfTheFormerOne(t *testing.T) {
	s, from, to := housed(t)
	h, err := NewHome(s, from, to, 3, false)
	if err != nil {
		t.Fatal(err)
	}
	var copied int64
	h.Copied = func(n int64) { copied += n }
	h.Bandwidth = 1 << 40
	if err := errors.Join(h.Make(t.Context(), false), h.Settle()); err != nil {
		t.Fatal(err)
	}
	got, err := Load(to)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(s) {
		t.Errorf("Load of the copy = %v, %v; want %v", got, err, s)
	}
	if b, err := os.ReadFile(filepath.Join(to, "link")); err != nil || string(b) != "hello" {
		t.Errorf("ReadFile through the copied link = %q, %v; want \"hello\"", b, err)
	}
	var st, disk unix.Stat_t
	if err := unix.Stat(filepath.Join(to, "notes", "old", "a"), &st); err != nil || st.Uid != 7 || st.Gid != 8 || st.Mode&0o777 != 0o604 {
		t.Errorf("the copied file has owner %d:%d and mode %o, %v; want 7:8 and 0604", st.Uid, st.Gid, st.Mode, err)
	}
	if err := unix.Lstat(filepath.Join(to, "link"), &st); err != nil || st.Uid != 7 {
		t.Errorf("owner of the copied link = %d, %v; want 7", st.Uid, err)
	}
	b, err := os.ReadFile(filepath.Join(to, s.Disks[0].Path))
	if err != nil || int64(len(b)) != s.Disks[0].Size || string(b[s.Disks[0].Size/2:][:11]) != "in the disk" {
		t.Errorf("copied disk = %d bytes, %v; want %d bytes with \"in the disk\" in the middle", len(b), err, s.Disks[0].Size)
	}
	if err := unix.Stat(filepath.Join(to, s.Disks[0].Path), &disk); err != nil || disk.Blocks*512 > 2<<20 {
		t.Errorf("the copy of a sparse disk allocates %d bytes (%v), want at most 2 MiB", disk.Blocks*512, err)
	}
	if copied < s.Disks[0].Size {
		t.Errorf("progress = %d bytes copied, want at least %d", copied, s.Disks[0].Size)
	}
	if err := RemoveHome(from, 3); err != nil {
		t.Fatal(err)
	}
	if left := entries(t, filepath.Dir(from)); len(left) != 0 {
		t.Errorf("files after RemoveHome = %v, want none", left)
	}
}

// TestOnlyTheDirectoryOfTheMoveIsRemoved checks that RemoveHome keeps unmarked directories, those of other
// moves, and a directory that has since taken the name.
func TestOnlyTheDirectoryOfTheMoveIsRemoved(t *testing.T) {
	s, from, to := housed(t)
	stays := func(folder string, move uint64) {
		t.Helper()
		if err := RemoveHome(folder, move); err != nil {
			t.Error(err)
		}
		if _, err := Load(folder); err != nil {
			t.Errorf("the VM's directory was removed: %v", err)
		}
	}
	stays(from, 1) // the directory has no move number
	h, err := NewHome(s, from, to, 3, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Make(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	stays(from, 3) // the directory is marked when the copy is complete
	if err := h.Settle(); err != nil {
		t.Fatal(err)
	}
	stays(from, 2)
	stays(to, 4)
	if err := RemoveHome(filepath.Join(t.TempDir(), "gone"), 3); err != nil {
		t.Errorf("RemoveHome of a missing directory = %v, want nil", err)
	}
	// The remover has opened the directory, and then another directory takes its name.
	root, err := os.OpenRoot(from)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	if err := os.Rename(from, from+".away"); err != nil {
		t.Fatal(err)
	}
	if _, err := Create(t.Context(), filepath.Dir(from), spec("sql01")); err != nil {
		t.Fatal(err)
	}
	if err := removeMarkedDir(root, from, moveMark); err == nil {
		t.Error("another VM's directory was removed")
	}
	if _, err := Load(from); err != nil {
		t.Errorf("the new one: %v", err)
	}
}

// TestHalfMadeHomeIsRemoved checks that an incomplete destination directory is removed, under either name
// that a crash can leave.
func TestHalfMadeHomeIsRemoved(t *testing.T) {
	_, _, to := housed(t)
	if err := os.MkdirAll(filepath.Join(making(to, 5), "x"), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := RemoveHome(to, 5); err != nil {
		t.Fatal(err)
	}
	if left := entries(t, filepath.Dir(to)); len(left) != 0 {
		t.Errorf("files after RemoveHome = %v, want none", left)
	}
}

func TestHomeRefused(t *testing.T) {
	s, from, to := housed(t)
	for want, change := range map[string]func(*Settings){
		"absolute path of its disk 0": func(s *Settings) { s.Disks[0].Path = filepath.Join(from, s.Disks[0].Path) },
		"is outside its directory":    func(s *Settings) { s.Kernel = "../vmlinuz" },
		"in its drive":                func(s *Settings) { s.ISO = "install.iso" },
	} {
		changed := s
		changed.Disks = append([]Disk{}, s.Disks...)
		change(&changed)
		if _, err := NewHome(changed, from, to, 1, true); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q: %v", want, err)
		}
	}
	h, err := NewHome(s, from, to, 1, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(filepath.Join(from, "pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := h.Make(t.Context(), false); err == nil || !strings.Contains(err.Error(), "pipe is not a file") {
		t.Errorf("Make with a pipe in the directory = %v, want \"pipe is not a file\"", err)
	}
	if err := os.Remove(filepath.Join(from, "pipe")); err != nil {
		t.Fatal(err)
	}
	if h, err = NewHome(s, from, to, 2, false); err != nil {
		t.Fatal(err)
	}
	if err := h.Make(t.Context(), false); !errors.Is(err, ErrExists) {
		t.Errorf("Make with a name in use = %v, want ErrExists", err)
	}
	if err := RemoveHome(to, 2); err != nil {
		t.Fatal(err)
	}
	if left := entries(t, filepath.Dir(to)); len(left) != 1 || left[0] != "sql01" {
		t.Errorf("the volume contains %v, want only sql01", left)
	}
}

// TestFilesBesideListsExternalFiles checks that files in a VM's directory are resolved relative to the volume's
// current location.
func TestFilesBesideListsExternalFiles(t *testing.T) {
	s := Settings{Disks: []Disk{{Path: "disk0.raw"}}, ISO: "/root/install.iso", Kernel: "/boot/vmlinuz", Initrd: "initrd"}
	if got := s.FilesBeside(); !slices.Equal(got, []string{"/boot/vmlinuz", "/root/install.iso"}) {
		t.Errorf("FilesBeside() = %v, want the kernel and the ISO image", got)
	}
}

// TestMoveLeavesNoTemporaryMark watches the names that appear in the old directory: a crash could leave any of them.
func TestMoveLeavesNoTemporaryMark(t *testing.T) {
	s, from, to := housed(t)
	const leftover = "..storage-move.new-123"
	h, err := NewHome(s, from, to, 3, false)
	watch, watchErr := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err := errors.Join(err, watchErr, os.WriteFile(filepath.Join(from, leftover), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer unix.Close(watch)
	_, err = unix.InotifyAddWatch(watch, from, unix.IN_CREATE)
	if err := errors.Join(err, h.Make(t.Context(), false), h.Settle()); err != nil {
		t.Fatal(err)
	}
	events := make([]byte, 4096)
	n, _ := unix.Read(watch, events)
	if created := string(events[:max(n, 0)]); !strings.Contains(created, moveMark) || strings.Contains(created, ".new-") {
		t.Errorf("the move has created %q in the old directory, want only %s", created, moveMark)
	}
	if got := entries(t, to); slices.Contains(got, leftover) {
		t.Errorf("the new directory has %v, want it without %s", got, leftover)
	}
}

func TestInterruptedRemovalOfAHomeIsCompleted(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "web")
	if err := os.Mkdir(folder, 0o750); err != nil {
		t.Fatal(err)
	}
	if err := RemoveHome(folder, 7); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(folder); !os.IsNotExist(err) {
		t.Errorf("after RemoveHome, Stat of the emptied directory = %v, want it gone", err)
	}
}
