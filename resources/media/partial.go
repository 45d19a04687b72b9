package media

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"quorate/host/files/beneath"
	"quorate/internal/catalog"
)

// A resumable upload is two hidden files: the data, and a record of how much of it is durable. Nothing is kept in memory, so any
// node that reaches the directory can continue the upload.
const (
	partialPrefix = ".partial-"
	recordSuffix  = ".record"
	// recordSize is the fixed size of a record, in bytes, so that an update overwrites it in place.
	recordSize = 4096
	// idLength is the number of hexadecimal digits in the ID of an upload.
	idLength = 32
	// ChunkSize is the size of every chunk of a resumable upload but the last, in bytes.
	ChunkSize = 2 << 20
	// maxPartials limits the unfinished uploads of one user in a directory.
	maxPartials = 16
	// keepPartial is how long an upload is kept after its last chunk.
	keepPartial = 24 * time.Hour
	// activePartial is for how long after its last chunk the rest of an upload is deducted from the free space.
	activePartial = 10 * time.Minute
)

var (
	// ErrConflict means that an upload does not have the data that the caller expects, or that another request is using it.
	ErrConflict = catalog.UploadChanged.Err()
	// ErrBadChunk means that a chunk or a size is invalid.
	ErrBadChunk = catalog.UploadInvalid.Err()
)

// Partial is an unfinished resumable upload.
type Partial struct {
	ID      string    `json:"-"`
	Expires time.Time `json:"-"`

	Name     string `json:"name"`
	By       string `json:"by"`
	Size     int64  `json:"size"`
	Received int64  `json:"received"`
	// Digest identifies the bytes received. It is empty at first, and after each chunk it is the SHA-256 of the previous digest
	// followed by the chunk's SHA-256. A writer must present it, so chunks of different files are never joined.
	Digest []byte `json:"digest"`
}

// Chunk is a part of a file.
type Chunk struct {
	Offset int64  // 0 discards what was received before
	Digest []byte // of the file up to Offset; see Partial
	Data   []byte
	SHA256 []byte // of Data
}

// Resume returns the user's unfinished upload with this name and size, or starts one. It fails for the same reasons as Begin.
func (s Store) Resume(user, name string, size int64, replace bool) (Partial, error) {
	if err := CheckName(name); err != nil {
		return Partial{}, err
	}
	if size <= 0 {
		return Partial{}, catalog.UploadEmpty.Err(ErrBadChunk, name)
	}
	dir, err := s.open()
	if err != nil {
		return Partial{}, err
	}
	defer dir.Close()
	if err := noSettings(dir, name); err != nil {
		return Partial{}, err
	}
	held, err := (&Upload{dir: dir, name: name, replace: replace}).replaces()
	if err = errors.Join(err, closed(held)); err != nil {
		return Partial{}, err
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d", user, name, size))
	id := hex.EncodeToString(sum[:])[:idLength]
	before, _ := readRecord(dir, id) // without a record, nothing was received
	if err := checkCount(dir, user, id); err != nil {
		return Partial{}, err
	}
	if err := checkSpaceForRest(dir, id, size-before.Received); err != nil {
		return Partial{}, err
	}
	f, err := lockPartial(dir, id, unix.O_CREAT)
	if err != nil {
		return Partial{}, err
	}
	defer f.Close()
	p, err := readRecord(dir, id)
	if info, statErr := f.Stat(); err != nil || statErr != nil || info.Size() < p.Received {
		p = Partial{ID: id, Name: name, By: user, Size: size}
	}
	if err := writeRecord(dir, &p); err != nil {
		return Partial{}, err
	}
	return p, dir.Sync()
}

// checkCount refuses a new upload of a user who has too many unfinished ones.
func checkCount(dir *os.File, user, id string) error {
	all, err := partialsIn(dir)
	own := slices.DeleteFunc(all, func(p Partial) bool { return p.By != user || time.Now().After(p.Expires) })
	if err != nil || len(own) < maxPartials || slices.ContainsFunc(own, func(p Partial) bool { return p.ID == id }) {
		return err
	}
	return catalog.TooManyUploads.Err(ErrBadChunk, maxPartials)
}

// checkSpaceForRest checks that the rest of an upload fits beside the rest of the other uploads in progress.
func checkSpaceForRest(dir *os.File, id string, rest int64) error {
	if err := checkFreeSpace(dir, rest); err != nil {
		return err
	}
	all, err := partialsIn(dir)
	others := int64(0)
	for _, p := range all {
		if p.ID != id && time.Until(p.Expires) > keepPartial-activePartial {
			others += p.Size - p.Received
		}
	}
	if err != nil || others == 0 {
		return err
	}
	if err := checkFreeSpace(dir, rest+others); err != nil {
		return catalog.WithOtherUploads.Err(err)
	}
	return nil
}

// Append durably stores the next chunk of an upload.
func (s Store) Append(id string, c Chunk) (Partial, error) {
	dir, f, p, err := s.openPartial(id)
	if err != nil {
		return p, err
	}
	defer dir.Close()
	defer f.Close()
	restarts := c.Offset == 0 && p.Received > 0
	if restarts {
		p.Received, p.Digest = 0, nil
	}
	sum := sha256.Sum256(c.Data)
	switch want := min(ChunkSize, p.Size-p.Received); {
	case c.Offset != p.Received || !bytes.Equal(c.Digest, p.Digest):
		return p, catalog.WithCause.Err(p.Name, ErrConflict)
	case want == 0 || int64(len(c.Data)) != want:
		return p, catalog.ChunkLengthWrong.Err(ErrBadChunk, p.Name, c.Offset, len(c.Data), want)
	case !bytes.Equal(c.SHA256, sum[:]):
		return p, catalog.ChunkDamaged.Err(ErrBadChunk, p.Name, c.Offset)
	}
	if restarts { // the record must not vouch for data that is being overwritten
		if err := writeRecord(dir, &p); err != nil {
			return p, err
		}
	}
	if err := writeChunk(dir, f, c); err != nil {
		return p, err
	}
	digest := sha256.Sum256(slices.Concat(p.Digest, sum[:]))
	p.Received, p.Digest = p.Received+int64(len(c.Data)), digest[:]
	return p, writeRecord(dir, &p)
}

// writeChunk pads the last chunk to a whole block, as direct writes require. Complete cuts the excess off.
func writeChunk(dir, f *os.File, c Chunk) error {
	if c.Offset%spaceCheckInterval == 0 { // VMs use space too while an upload runs
		if err := checkFreeSpace(dir, int64(len(c.Data))); err != nil {
			return err
		}
	}
	buf := aligned((len(c.Data) + alignment - 1) / alignment * alignment)
	copy(buf, c.Data)
	_, err := f.WriteAt(buf, c.Offset)
	if err == nil {
		err = unix.Fdatasync(int(f.Fd()))
	}
	if errors.Is(err, unix.ENOSPC) {
		return catalog.MediaDirectoryFull.Err(ErrNoRoom, dir.Name())
	}
	_ = unix.Fadvise(int(f.Fd()), c.Offset, int64(len(buf)), unix.FADV_DONTNEED) // only a hint
	return err
}

// Complete gives an upload its name if it has the whole file with this digest, and mayPublish allows that name. If it fails, the
// upload is kept.
func (s Store) Complete(id string, digest []byte, replace bool, mayPublish func(name string) error) (Medium, error) {
	dir, f, p, err := s.openPartial(id)
	if err != nil {
		return Medium{}, err
	}
	defer dir.Close()
	defer f.Close()
	switch {
	case p.Received != p.Size:
		return Medium{}, catalog.UploadShort.Err(ErrBadChunk, p.Received, p.Size, p.Name)
	case !bytes.Equal(digest, p.Digest):
		return Medium{}, catalog.WithCause.Err(p.Name, ErrConflict)
	}
	if err := errors.Join(noSettings(dir, p.Name), mayPublish(p.Name)); err != nil {
		return Medium{}, err
	}
	u := &Upload{dir: dir, f: f, tmp: partialPrefix + id, name: p.Name, replace: replace, size: p.Size}
	if err := u.syncAndPublish(); err != nil {
		return Medium{}, err
	}
	_ = removePartial(dir, id) // Clean removes a record that stays behind
	return stat(dir, p.Name)
}

// Cancel removes an unfinished upload.
func (s Store) Cancel(id string) error {
	dir, f, _, err := s.openPartial(id)
	if err != nil {
		return err
	}
	return errors.Join(removePartial(dir, id), f.Close(), dir.Close())
}

// Partials returns the unfinished resumable uploads, sorted by name.
func (s Store) Partials() ([]Partial, error) {
	dir, err := s.open()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer dir.Close()
	return partialsIn(dir)
}

func partialsIn(dir *os.File) (all []Partial, err error) {
	names, err := dir.Readdirnames(-1)
	for _, name := range names {
		if id, is := strings.CutPrefix(name, partialPrefix); is && isID(id) {
			if p, err := readRecord(dir, id); err == nil {
				all = append(all, p)
			}
		}
	}
	slices.SortFunc(all, func(a, b Partial) int { return strings.Compare(a.Name, b.Name) })
	return all, err
}

func isID(id string) bool { return len(id) == idLength && strings.Trim(id, "0123456789abcdef") == "" }

// openPartial opens the directory, locks the data of an upload, and reads its record.
func (s Store) openPartial(id string) (dir, f *os.File, p Partial, err error) {
	if !isID(id) {
		return nil, nil, p, catalog.UploadIDInvalid.Err(ErrBadChunk, shortened(id))
	}
	if dir, err = s.open(); err != nil {
		return nil, nil, p, err
	}
	if f, err = lockPartial(dir, id, 0); err == nil {
		p, err = readRecord(dir, id)
	}
	if err != nil {
		return nil, nil, p, errors.Join(err, closed(f), dir.Close())
	}
	return dir, f, p, nil
}

// lockPartial opens and locks the data of an upload.
func lockPartial(dir *os.File, id string, flags int) (*os.File, error) {
	name := partialPrefix + id
	f, err := beneath.Entry(dir, name, flags|unix.O_RDWR|unix.O_DIRECT, 0o640)
	if errors.Is(err, unix.EINVAL) { // a file system without direct writes
		f, err = beneath.Entry(dir, name, flags|unix.O_RDWR, 0o640)
	}
	if err != nil {
		return nil, err
	}
	// Another request may have published or removed the file before the lock was taken. A second link would lead to another file.
	var opened, named unix.Stat_t
	if lock(f) != nil || unix.Fstat(int(f.Fd()), &opened) != nil ||
		unix.Fstatat(int(dir.Fd()), name, &named, unix.AT_SYMLINK_NOFOLLOW) != nil ||
		opened.Ino != named.Ino || opened.Mode&unix.S_IFMT != unix.S_IFREG || opened.Nlink > 1 {
		return nil, errors.Join(ErrConflict, f.Close())
	}
	return f, nil
}

// readRecord returns fs.ErrNotExist also for a record that a crash has torn, so that the upload starts again.
func readRecord(dir *os.File, id string) (Partial, error) {
	f, err := beneath.Entry(dir, partialPrefix+id+recordSuffix, unix.O_RDONLY, 0)
	if err != nil {
		return Partial{}, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return Partial{}, err
	}
	p := Partial{ID: id, Expires: info.ModTime().Add(keepPartial)}
	err = json.NewDecoder(io.LimitReader(f, recordSize)).Decode(&p)
	if err != nil || CheckName(p.Name) != nil || p.Received < 0 || p.Received > p.Size {
		return Partial{}, fmt.Errorf("%s is damaged: %w", f.Name(), fs.ErrNotExist)
	}
	return p, nil
}

func writeRecord(dir *os.File, p *Partial) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	f, err := beneath.Entry(dir, partialPrefix+p.ID+recordSuffix, unix.O_CREAT|unix.O_RDWR, 0o640)
	if err != nil {
		return err
	}
	p.Expires = time.Now().Add(keepPartial)
	_, err = f.WriteAt(append(text, bytes.Repeat([]byte{' '}, max(0, recordSize-len(text)))...), 0)
	return errors.Join(err, f.Sync(), f.Close())
}

func removePartial(dir *os.File, id string) error {
	for _, name := range []string{partialPrefix + id + recordSuffix, partialPrefix + id} {
		if err := unix.Unlinkat(int(dir.Fd()), name, 0); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("remove %s/%s: %w", dir.Name(), name, err)
		}
	}
	return nil
}

// removeIfAbandoned removes the upload to which a file belongs if none of its files has changed for keepPartial.
func removeIfAbandoned(dir *os.File, name string, idle idleTime) error {
	id := strings.TrimSuffix(strings.TrimPrefix(name, partialPrefix), recordSuffix)
	if !isID(id) {
		return nil
	}
	abandoned := true
	for _, file := range []string{partialPrefix + id, partialPrefix + id + recordSuffix} {
		var st unix.Stat_t
		switch err := unix.Fstatat(int(dir.Fd()), file, &st, unix.AT_SYMLINK_NOFOLLOW); {
		case errors.Is(err, unix.ENOENT):
		case err != nil:
			return err
		case idle(file, time.Unix(st.Mtim.Unix())) < keepPartial:
			abandoned = false
		}
	}
	if !abandoned {
		return nil
	}
	f, err := lockPartial(dir, id, 0)
	if errors.Is(err, ErrConflict) { // it is being resumed
		return nil
	}
	return errors.Join(removePartial(dir, id), closed(f))
}
