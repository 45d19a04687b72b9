package media

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func nextChunk(p Partial, file []byte) Chunk {
	data := file[p.Received:min(p.Received+ChunkSize, p.Size)]
	sum := sha256.Sum256(data)
	return Chunk{Offset: p.Received, Digest: p.Digest, Data: data, SHA256: sum[:]}
}

// halfUploaded returns a file of two chunks, and its upload after the first.
func halfUploaded(t *testing.T) (Store, Partial, []byte) {
	t.Helper()
	s, file := Store{Folder: t.TempDir()}, make([]byte, ChunkSize+1234)
	_, _ = rand.NewChaCha8([32]byte{}).Read(file)
	p, err := s.Resume("anna", "setup.iso", int64(len(file)), false)
	if err == nil {
		p, err = s.Append(p.ID, nextChunk(p, file))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, p, file
}

func anyName(string) error { return nil }

func TestResumedUploadYieldsTheFile(t *testing.T) {
	s, _, file := halfUploaded(t)
	if other, err := s.Resume("oleg", "setup.iso", int64(len(file)), false); err != nil || other.Received != 0 || s.Cancel(other.ID) != nil {
		t.Errorf("another user's upload = %+v, %v, want a new one that can be cancelled", other, err)
	}
	p, err := s.Resume("anna", "setup.iso", int64(len(file)), false)
	if err != nil || p.Received != ChunkSize {
		t.Fatalf("resumed upload = %+v, %v, want one chunk", p, err)
	}
	if list, err := s.List(); err != nil || len(list) > 0 {
		t.Errorf("library during the upload = %v, %v, want it empty", list, err)
	}
	if p, err = s.Append(p.ID, nextChunk(p, file)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Complete(p.ID, p.Digest, false, func(string) error { return fs.ErrPermission }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("Complete with a refused name = %v, want the refusal", err)
	}
	if _, err := s.Complete(p.ID, p.Digest, false, anyName); err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(filepath.Join(s.Folder, "setup.iso"))
	if entries, _ := os.ReadDir(s.Folder); !bytes.Equal(got, file) || len(entries) != 1 {
		t.Errorf("the image has %d of %d bytes (%v), and the directory has %v; want only the same file", len(got), len(file), err, entries)
	}
	if _, err := s.Resume("anna", "setup.iso", 1, false); !errors.Is(err, ErrExists) {
		t.Errorf("upload over an image = %v, want ErrExists", err)
	}
}

func TestUploadRefusesWrongChunks(t *testing.T) {
	s, p, file := halfUploaded(t)
	for name, test := range map[string]struct {
		spoil func(*Chunk)
		want  error
	}{
		"gap":          {func(c *Chunk) { c.Offset++ }, ErrConflict},
		"another file": {func(c *Chunk) { c.Digest = c.SHA256 }, ErrConflict},
		"short":        {func(c *Chunk) { c.Data = c.Data[1:] }, ErrBadChunk},
		"damaged":      {func(c *Chunk) { c.Data = make([]byte, len(c.Data)) }, ErrBadChunk},
	} {
		c := nextChunk(p, file)
		test.spoil(&c)
		if _, err := s.Append(p.ID, c); !errors.Is(err, test.want) {
			t.Errorf("%s: Append = %v, want %v", name, err, test.want)
		}
	}
	if _, err := s.Complete(p.ID, p.Digest, false, anyName); !errors.Is(err, ErrBadChunk) {
		t.Errorf("Complete of half a file = %v, want ErrBadChunk", err)
	}
	if err := s.Cancel("../setup.iso"); !errors.Is(err, ErrBadChunk) {
		t.Errorf("Cancel of a path = %v, want ErrBadChunk", err)
	}
	if _, err := s.Resume("anna", "huge.iso", 1<<60, false); !errors.Is(err, ErrNoRoom) {
		t.Errorf("upload of an exbibyte = %v, want ErrNoRoom", err)
	}
	if all, err := s.Partials(); err != nil || len(all) != 1 || all[0].Received != ChunkSize {
		t.Errorf("uploads after the refusals = %+v, %v, want the first one, unchanged", all, err)
	}
}

func TestCleanRemovesOnlyAbandonedUploads(t *testing.T) {
	s, p, _ := halfUploaded(t)
	old := time.Now().Add(-keepPartial - time.Minute)
	for _, step := range []struct {
		aged  string
		files int
	}{{partialPrefix + p.ID, 2}, {partialPrefix + p.ID + recordSuffix, 0}} {
		byDate := func(_ string, modified time.Time) time.Duration { return time.Since(modified) }
		err := errors.Join(os.Chtimes(filepath.Join(s.Folder, step.aged), old, old), s.clean(byDate))
		if entries, _ := os.ReadDir(s.Folder); err != nil || len(entries) != step.files {
			t.Errorf("after %s has aged, Clean = %v and leaves %v, want %d files", step.aged, err, entries, step.files)
		}
	}
}
