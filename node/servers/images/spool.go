package images

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	pb "quorate/cluster/clusterpb"
	"quorate/cluster/rules/imageplan"
	"quorate/host/boot/osimage"
	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

const (
	// ChunkSize is the largest part of an update file in one request, in bytes.
	ChunkSize = 2 << 20
	// uploadLife is how long an upload waits for its update.
	uploadLife = 24 * time.Hour
	// spoolSuffix differs from that of update files, so that an administrator's own copy in the directory is left alone.
	spoolSuffix = ".spooled"
)

var uploadID = regexp.MustCompile(`^[A-Z2-7]{1,64}$`)

// upload is a file that no update uses yet. Its size is 0 if the sender does not know it.
type upload struct {
	id             string
	size, received int64
	began          time.Time
	// image is set once the file is verified.
	image *pb.NodeImage
}

// spool holds at most two update files: that of the unfinished update, and the latest upload.
type spool struct {
	dir    string
	mu     sync.Mutex
	latest upload
}

func (s *spool) path(id string) string { return filepath.Join(s.dir, filepath.Base(id)+spoolSuffix) }

func (s *spool) current() upload {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// imageOf returns nil unless the file is there.
func (s *spool) imageOf(id string) *pb.NodeImage {
	f, err := os.Open(s.path(id))
	if err != nil {
		return nil
	}
	defer f.Close()
	manifest, err := osimage.Describe(f)
	if err != nil {
		return nil
	}
	return describe(&manifest)
}

func checkSize(size int64) error {
	if size < 0 || size > osimage.MaxSize {
		return rpcerr.Invalid(catalog.ImageTooLarge.Err(size, osimage.MaxSize>>20))
	}
	return nil
}

// begin replaces the latest upload. inUse is the ID of the file that must stay.
func (s *spool) begin(id string, size int64, inUse string) (upload, error) {
	if !uploadID.MatchString(id) || id == inUse {
		return upload{}, rpcerr.Invalid(catalog.ImageUploadUnknown.Err())
	}
	if err := checkSize(size); err != nil {
		return upload{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = upload{}
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), s.removeOthers(inUse)); err != nil {
		return upload{}, err
	}
	if err := durable.Write(s.path(id), nil, 0o600); err != nil {
		return upload{}, err
	}
	s.latest = upload{id: id, size: size, began: time.Now()}
	return s.latest, nil
}

// change runs a step on the file of an upload that is not verified yet. A failure discards the upload.
func (s *spool) change(id string, step func(*os.File, *upload) error) (upload, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id == "" || id != s.latest.id {
		return upload{}, rpcerr.NotFound(catalog.ImageUploadUnknown.Err())
	}
	if s.latest.image != nil {
		return s.latest, nil
	}
	f, err := os.OpenFile(s.path(id), os.O_RDWR, 0)
	if err == nil {
		err = step(f, &s.latest)
		_ = f.Close() // finish syncs the file
	}
	if err != nil {
		s.latest = upload{}
		_ = os.Remove(s.path(id)) // or else the next sweep does
	}
	return s.latest, err
}

func (s *spool) write(id string, offset int64, data []byte, keys []ed25519.PublicKey) (upload, error) {
	return s.change(id, func(f *os.File, u *upload) error {
		end := offset + int64(len(data))
		if offset < 0 || offset > u.received || u.size > 0 && end > u.size {
			return rpcerr.Invalid(catalog.ImageChunkMisplaced.Err(offset, u.received))
		}
		if err := checkSize(end); err != nil {
			return err
		}
		if offset == 0 && len(data) > 2*osimage.HeaderSize {
			// The beginning of a good file counts as damaged, because it is incomplete.
			if _, err := osimage.Verify(bytes.NewReader(data), keys); err != nil && !errors.Is(err, osimage.ErrDamaged) {
				return refusalOf(err)
			}
		}
		u.received = max(u.received, end)
		_, err := f.WriteAt(data, offset)
		return err
	})
}

func (s *spool) finish(id string, keys []ed25519.PublicKey, state *pb.State) (upload, error) {
	return s.change(id, func(f *os.File, u *upload) error {
		manifest, err := osimage.Verify(f, keys)
		if err != nil {
			return refusalOf(err)
		}
		u.image, u.size = describe(&manifest), u.received
		if err := imageplan.CheckFormat(state, u.image); err != nil {
			return rpcerr.Refused(err)
		}
		return f.Sync()
	})
}

func refusalOf(err error) error {
	for cause, refusal := range map[error]*message.Entry{
		osimage.ErrNotImage: catalog.FileIsNoImage, osimage.ErrUnsigned: catalog.ImageUnsigned, osimage.ErrForeign: catalog.ImageForeign,
		osimage.ErrDamaged: catalog.ImageDamaged,
	} {
		if errors.Is(err, cause) {
			return rpcerr.Invalid(refusal.Err())
		}
	}
	return err
}

// sweep removes the files that nothing needs by a current state.
func (s *spool) sweep(state *pb.State, now time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest.id == state.Cluster.GetUpdate().GetImage().GetUpload() || now.Sub(s.latest.began) > uploadLife {
		s.latest = upload{}
	}
	return s.removeOthers(imageplan.Unfinished(state).GetUpload())
}

func (s *spool) files() []string {
	names, _ := fs.Glob(os.DirFS(s.dir), "*"+spoolSuffix) // the pattern is valid
	return names
}

func (s *spool) removeOthers(inUse string) (err error) {
	for _, name := range s.files() {
		if name != inUse+spoolSuffix && name != s.latest.id+spoolSuffix {
			err = errors.Join(err, os.Remove(filepath.Join(s.dir, name)))
		}
	}
	return err
}
