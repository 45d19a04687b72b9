package media

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"os"
	"path/filepath"
	"unsafe"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/host/files/trash"
	"quorate/internal/catalog"
	"quorate/internal/message"
)

const (
	// unfinished is the prefix of the hidden names of uploads.
	unfinished = ".upload-"
	// piece is how much is written at once, in bytes. An upload uses no more memory than that.
	piece = 1 << 20
	// alignment is the required alignment of the address, offset and length of a direct write, in bytes:
	// disks have blocks of up to 4096 bytes.
	alignment = 4096
	// spaceCheckInterval is the number of bytes between checks of the free space.
	spaceCheckInterval = 64 << 20
)

// Upload is an upload in progress. It ends with Commit or Abort.
type Upload struct {
	dir     *os.File
	f       *os.File
	tmp     string
	name    string
	replace bool

	buf    []byte // aligned; the first n bytes are waiting to be written
	n      int
	size   int64 // received so far
	looked int64 // the size for which there was enough space
	sum    hash.Hash
}

// Begin starts the upload of an image of size bytes, or 0 if the size is unknown. It fails if there is not
// enough space, or if the name exists, unless replace is set and the existing image is not in use.
func (s Store) Begin(name string, size int64, replace bool) (*Upload, error) {
	if err := CheckName(name); err != nil {
		return nil, err
	}
	dir, err := s.open()
	if err != nil {
		return nil, err
	}
	u := &Upload{dir: dir, name: name, replace: replace, buf: aligned(piece), sum: sha256.New()}
	var held *os.File
	if err = noSettings(dir, name); err == nil {
		held, err = u.replaces()
	}
	if err == nil {
		err = errors.Join(closed(held), checkFreeSpace(dir, size))
	}
	if err == nil {
		err = u.create()
	}
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return u, nil
}

// noSettings rejects a file that would make the directory look like a VM's directory. A VM's settings file is
// named after its directory, and the VM gets access to all files that the settings name.
func noSettings(dir *os.File, name string) error {
	lies, err := beneath.RealPath(dir)
	if err == nil && name == filepath.Base(lies)+".yaml" {
		err = catalog.MediaNameLikeSettings.Err(name, ErrBadName)
	}
	return err
}

// aligned returns memory that is suitable for direct writes.
func aligned(size int) []byte {
	b := make([]byte, size+alignment)
	skip := alignment - int(uintptr(unsafe.Pointer(&b[0]))%alignment)
	return b[skip : skip+size]
}

func closed(f *os.File) error {
	if f == nil {
		return nil
	}
	return f.Close()
}

// replaces locks the existing media file with this name, if it may be replaced.
func (u *Upload) replaces() (*os.File, error) {
	var st unix.Stat_t
	err := unix.Fstatat(int(u.dir.Fd()), u.name, &st, unix.AT_SYMLINK_NOFOLLOW)
	switch {
	case errors.Is(err, unix.ENOENT):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("check %s: %w", u.name, err)
	case !u.replace || st.Mode&unix.S_IFMT != unix.S_IFREG:
		return nil, catalog.PathWithCause.Err(u.dir.Name(), u.name, ErrExists)
	}
	return hold(u.dir, u.name)
}

// checkFreeSpace rejects an upload that would reach into the margin of its file system. The media of a volume are in its root.
func checkFreeSpace(dir *os.File, size int64) error {
	var st unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &st); err != nil {
		return fmt.Errorf("read the free space in %s: %w", dir.Name(), err)
	}
	free, kept := int64(st.Bavail)*st.Bsize, trash.Bin{Volume: filepath.Dir(dir.Name())}.Margin(int64(st.Blocks)*st.Bsize)
	if free-kept >= size {
		return nil
	}
	takes := message.Text{}
	if size > 0 {
		takes = catalog.FileNeedsSpace.With((size + 1<<20 - 1) >> 20)
	}
	return catalog.MediaSpaceReserved.Err(ErrNoRoom, dir.Name(), free>>20, kept>>20, takes)
}

// create creates the file and locks it, so that Clean does not treat it as a leftover. If Clean
// runs in between, the file is created again.
func (u *Upload) create() error {
	for {
		u.tmp = unfinished + rand.Text()
		f, err := beneath.Entry(u.dir, u.tmp, unix.O_CREAT|unix.O_EXCL|unix.O_RDWR|unix.O_DIRECT, 0o640)
		if errors.Is(err, unix.EINVAL) { // a file system without direct writes
			f, err = beneath.Entry(u.dir, u.tmp, unix.O_CREAT|unix.O_RDWR, 0o640)
		}
		if err != nil {
			return err
		}
		u.f = f
		var st unix.Stat_t
		if lock(f) == nil && unix.Fstatat(int(u.dir.Fd()), u.tmp, &st, unix.AT_SYMLINK_NOFOLLOW) == nil {
			return nil
		}
		if err := f.Close(); err != nil {
			return err
		}
	}
}

// Write takes the next bytes. It implements io.Writer.
func (u *Upload) Write(p []byte) (int, error) {
	all := len(p)
	u.sum.Write(p)
	for len(p) > 0 {
		n := copy(u.buf[u.n:], p)
		u.n = u.n + n
		u.size = u.size + int64(n)
		p = p[n:]
		if u.n < len(u.buf) {
			break
		}
		if err := u.flush(); err != nil {
			return all - len(p), err
		}
	}
	return all, nil
}

// flush writes the buffer, up to the next whole block; the excess is cut off at the end.
func (u *Upload) flush() error {
	end := (u.n + alignment - 1) / alignment * alignment
	clear(u.buf[u.n:end])
	if _, err := u.f.Write(u.buf[:end]); errors.Is(err, unix.ENOSPC) {
		return catalog.MediaDirectoryFull.Err(ErrNoRoom, u.dir.Name())
	} else if err != nil {
		return err
	}
	u.n = 0
	if u.size-u.looked < spaceCheckInterval {
		return nil
	}
	u.looked = u.size
	// If writes are not direct, the kernel would collect them and delay others later.
	if err := unix.Fdatasync(int(u.f.Fd())); err != nil {
		return fmt.Errorf("write %s: %w", u.f.Name(), err)
	}
	_ = unix.Fadvise(int(u.f.Fd()), 0, u.size, unix.FADV_DONTNEED) // only a hint
	var st unix.Stat_t
	if err := unix.Fstat(int(u.f.Fd()), &st); err != nil {
		return fmt.Errorf("check %s: %w", u.f.Name(), err)
	}
	return checkFreeSpace(u.dir, min(0, u.size-st.Blocks*512)) // space that the file got in advance is not used yet
}

// Commit verifies the uploaded file's size and SHA-256, and durably renames it to its final name.
func (u *Upload) Commit(size int64, sum []byte) error {
	if err := u.finish(size, sum); err != nil {
		return errors.Join(err, u.Abort())
	}
	return errors.Join(u.f.Close(), u.dir.Close())
}

func (u *Upload) finish(size int64, sum []byte) error {
	switch {
	case size != u.size:
		return catalog.UploadSizeDiffers.Err(u.name, u.size, size)
	case size == 0:
		return catalog.FileEmpty.Err(u.name)
	case !bytes.Equal(sum, u.sum.Sum(nil)):
		return catalog.UploadDamaged.Err(u.name)
	}
	if err := u.flush(); err != nil {
		return err
	}
	return u.syncAndPublish()
}

// syncAndPublish cuts the padding off the file, and durably gives it its name.
func (u *Upload) syncAndPublish() error {
	if err := errors.Join(u.f.Truncate(u.size), u.f.Sync()); err != nil {
		return fmt.Errorf("write %s: %w", u.name, err)
	}
	held, err := u.replaces() // the file may have been inserted into a CD drive in the meantime
	if err != nil {
		return err
	}
	if err := errors.Join(u.publish(), closed(held)); err != nil {
		return fmt.Errorf("rename %s: %w", u.name, err)
	}
	return u.dir.Sync()
}

// publish gives the file its name.
func (u *Upload) publish() error {
	dir := int(u.dir.Fd())
	if u.replace {
		return unix.Renameat(dir, u.tmp, dir, u.name)
	}
	err := unix.Renameat2(dir, u.tmp, dir, u.name, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // a file system without the flag; the name was free a moment ago
		err = unix.Renameat(dir, u.tmp, dir, u.name)
	}
	if errors.Is(err, fs.ErrExist) {
		return ErrExists
	}
	return err
}

// Abort cancels the upload and removes its file.
func (u *Upload) Abort() error {
	err := unix.Unlinkat(int(u.dir.Fd()), u.tmp, 0)
	if errors.Is(err, unix.ENOENT) { // the file was renamed, and a later step failed
		err = nil
	}
	return errors.Join(err, u.f.Close(), u.dir.Close())
}
