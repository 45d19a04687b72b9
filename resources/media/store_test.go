package media

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"
)

func newStore(t *testing.T) Store {
	t.Helper()
	s := Store{Folder: filepath.Join(t.TempDir(), ".media")}
	if err := s.Make(); err != nil {
		t.Fatal(err)
	}
	return s
}

// add uploads a media file in chunks of the given size.
func add(s Store, name string, data []byte, replace bool, pieces int) error {
	u, err := s.Begin(name, int64(len(data)), replace)
	if err != nil {
		return err
	}
	for rest := data; len(rest) > 0; {
		n := min(pieces, len(rest))
		if _, err := u.Write(rest[:n]); err != nil {
			return errors.Join(err, u.Abort())
		}
		rest = rest[n:]
	}
	sum := sha256.Sum256(data)
	return u.Commit(int64(len(data)), sum[:])
}

func entries(t *testing.T, s Store) (names []string) {
	t.Helper()
	all, err := os.ReadDir(s.Folder)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range all {
		names = append(names, e.Name())
	}
	return names
}

// TestUploadIsStoredIntact checks that an upload is stored intact, for any length and chunk size.
func TestUploadIsStoredIntact(t *testing.T) {
	s := newStore(t)
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.OneOf(rapid.IntRange(1, 9000), rapid.SampledFrom([]int{piece - 1, piece, piece + 1, 2*piece + 4097})).Draw(t, "size")
		data := bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte"), 1, 2}, size/3+1)[:size]
		if err := add(s, "a.iso", data, true, rapid.SampledFrom([]int{4096, 5000, 256 << 10, 3 * piece}).Draw(t, "pieces")); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(filepath.Join(s.Folder, "a.iso"))
		if err != nil || !bytes.Equal(got, data) {
			t.Fatalf("stored file = %d bytes, %v; want the %d uploaded bytes", len(got), err, len(data))
		}
	})
	if got := entries(t, s); len(got) != 1 {
		t.Errorf("the directory contains %q, want one file", got)
	}
}

// TestUnfinishedUploadIsNotSeen checks that running, aborted, damaged and truncated uploads are not listed,
// and that Clean removes only crash leftovers.
func TestUnfinishedUploadIsNotSeen(t *testing.T) {
	s := newStore(t)
	begin := func() *Upload {
		u, err := s.Begin("a.iso", 4, false)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := u.Write([]byte("data")); err != nil {
			t.Fatal(err)
		}
		if list, err := s.List(); len(list) != 0 || err != nil {
			t.Fatalf("List during an upload = %v, %v; want nothing", list, err)
		}
		return u
	}
	sum := sha256.Sum256([]byte("data"))
	if err := begin().Abort(); err != nil {
		t.Fatal(err)
	}
	if err := begin().Commit(5, sum[:]); err == nil || !strings.Contains(err.Error(), "4 bytes after the transfer, instead of 5") {
		t.Errorf("Commit of a truncated upload = %v, want an error with both lengths", err)
	}
	if err := begin().Commit(4, make([]byte, 32)); err == nil || !strings.Contains(err.Error(), "SHA-256") {
		t.Errorf("Commit with a wrong checksum = %v, want an error about SHA-256", err)
	}
	if got := entries(t, s); len(got) != 0 {
		t.Fatalf("the directory contains %q, want nothing", got)
	}
	goesOn := begin()
	if err := os.WriteFile(filepath.Join(s.Folder, unfinished+"OF-BEFORE-A-CRASH"), []byte("dat"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := new(Sweeper).Clean(s, time.Now()); err != nil {
		t.Fatal(err)
	}
	if got := entries(t, s); len(got) != 1 || got[0] != goesOn.tmp {
		t.Fatalf("files after Clean = %q, want only the running upload %q", got, goesOn.tmp)
	}
	if err := goesOn.Commit(4, sum[:]); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(); len(list) != 1 || err != nil || list[0].Name != "a.iso" || list[0].Size != 4 || list[0].Kind != KindRaw {
		t.Errorf("List = %+v, %v; want only a.iso, raw, with 4 bytes", list, err)
	}
}

// TestOpenImageIsKept checks that a media file is kept while QEMU holds byte-range locks on it
// (block/file-posix.c).
func TestOpenImageIsKept(t *testing.T) {
	s := newStore(t)
	if err := add(s, "a.iso", []byte("first"), false, 10); err != nil {
		t.Fatal(err)
	}
	if err := add(s, "a.iso", []byte("second"), false, 10); !errors.Is(err, ErrExists) {
		t.Fatalf("upload without replace = %v, want ErrExists", err)
	}
	drive, err := os.Open(filepath.Join(s.Folder, "a.iso"))
	if err != nil {
		t.Fatal(err)
	}
	defer drive.Close()
	if err := unix.FcntlFlock(drive.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 100, Len: 1}); err != nil {
		t.Fatal(err)
	}
	if err := add(s, "a.iso", []byte("second"), true, 10); !errors.Is(err, ErrInUse) {
		t.Errorf("replacing an open ISO image = %v, want ErrInUse", err)
	}
	if err := s.Remove("a.iso"); !errors.Is(err, ErrInUse) {
		t.Errorf("Remove of an open ISO image = %v, want ErrInUse", err)
	}
	drive.Close()
	if err := add(s, "a.iso", []byte("second"), true, 10); err != nil {
		t.Error(err)
	}
	if err := s.Remove("a.iso"); err != nil {
		t.Error(err)
	}
	if err := s.Remove("a.iso"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("second Remove = %v, want ErrNotExist", err)
	}
}

// TestBeginChecksFreeSpace checks that a lack of space is reported before any data is sent.
func TestBeginChecksFreeSpace(t *testing.T) {
	s := newStore(t)
	if _, err := s.Begin("a.iso", 1<<60, false); !errors.Is(err, ErrNoRoom) {
		t.Errorf("Begin of a huge image = %v, want ErrNoRoom", err)
	}
	if got := entries(t, s); len(got) != 0 {
		t.Errorf("the directory contains %q, want nothing", got)
	}
}

// TestLinksLeadNowhere checks that a link in the directory, or in its place, gives no access to other files.
func TestLinksLeadNowhere(t *testing.T) {
	s := newStore(t)
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("key"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret, filepath.Join(s.Folder, "a.iso")); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mkfifo(filepath.Join(s.Folder, "pipe.iso"), 0o600); err != nil {
		t.Fatal(err)
	}
	if list, err := s.List(); len(list) != 0 || err != nil {
		t.Errorf("List of a directory with a link and a pipe = %v, %v; want none", list, err)
	}
	if err := add(s, "a.iso", []byte("other"), true, 10); !errors.Is(err, ErrExists) {
		t.Errorf("replacing a link = %v, want ErrExists", err)
	}
	if err := s.Remove("a.iso"); err == nil {
		t.Error("Remove of a symlink succeeded, want an error")
	}
	linked := Store{Folder: filepath.Join(t.TempDir(), ".media")}
	if err := os.Symlink(filepath.Dir(secret), linked.Folder); err != nil {
		t.Fatal(err)
	}
	if err := add(linked, "b.iso", []byte("other"), false, 10); err == nil {
		t.Error("an upload into a directory that is a link succeeded, want an error")
	}
	if got, err := os.ReadFile(secret); string(got) != "key" || err != nil {
		t.Errorf("the link's target has %q, %v; want \"key\"", got, err)
	}
}

// TestUploadCannotCreateVMSettings checks that an upload cannot turn the directory into a VM's directory,
// which would grant access to the files that the settings name.
func TestUploadCannotCreateVMSettings(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "iso")
	s := Store{Folder: filepath.Join(t.TempDir(), "link"), MayBeLink: true}
	if err := errors.Join(os.Mkdir(folder, 0o700), os.Symlink(folder, s.Folder)); err != nil {
		t.Fatal(err)
	}
	if err := add(s, "iso.yaml", []byte("disks: [{path: /etc/shadow}]"), false, 100); !errors.Is(err, ErrBadName) {
		t.Errorf("upload of a settings file = %v, want ErrBadName", err)
	}
	if err := add(s, "link.yaml", []byte("x"), false, 100); err != nil {
		t.Error(err)
	}
}
