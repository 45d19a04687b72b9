package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
	"quorate/resources/media"
	"quorate/ui/cli/kit"
)

// fakeUploads stores resumable uploads as a node does.
type fakeUploads struct {
	apipbconnect.UnimplementedUploadServiceHandler
	apipbconnect.UnimplementedClusterServiceHandler
	store media.Store
	// stored is called after a chunk, or with -1 the whole image, was stored. Its error replaces the response.
	stored func(offset int64) error

	mu      sync.Mutex
	offsets []int64
}

func uploadInfo(p media.Partial) *apipb.UploadInfo {
	return &apipb.UploadInfo{Id: p.ID, Name: p.Name, Size: p.Size, Received: p.Received, Digest: p.Digest, ChunkSize: media.ChunkSize}
}

func (f *fakeUploads) UploadBegin(_ context.Context, r *connect.Request[apipb.MediumStart]) (*connect.Response[apipb.UploadInfo], error) {
	p, err := f.store.Resume("anna", r.Msg.Name, r.Msg.Size, r.Msg.Replace)
	return connect.NewResponse(uploadInfo(p)), err
}

func (f *fakeUploads) UploadWrite(
	_ context.Context, r *connect.Request[apipb.UploadWriteRequest],
) (*connect.Response[apipb.UploadInfo], error) {
	p, err := f.store.Append(r.Msg.Id, media.Chunk{Offset: r.Msg.Offset, Digest: r.Msg.Digest, Data: r.Msg.Data, SHA256: r.Msg.Sha256})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.offsets = append(f.offsets, r.Msg.Offset/media.ChunkSize)
	return connect.NewResponse(uploadInfo(p)), cmp.Or(err, f.stored(r.Msg.Offset))
}

func (f *fakeUploads) UploadFinish(
	_ context.Context, r *connect.Request[apipb.UploadFinishRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	m, err := f.store.Complete(r.Msg.Id, r.Msg.Digest, r.Msg.Replace, func(string) error { return nil })
	if errors.Is(err, fs.ErrNotExist) {
		return nil, connect.NewError(connect.CodeNotFound, err)
	}
	return connect.NewResponse(&apipb.MediaAddResponse{Medium: &apipb.MediumInfo{Name: m.Name, Size: m.Size}}), cmp.Or(err, f.stored(-1))
}

func (f *fakeUploads) UploadCancel(
	_ context.Context, r *connect.Request[apipb.UploadCancelRequest],
) (*connect.Response[apipb.UploadCancelResponse], error) {
	return connect.NewResponse(&apipb.UploadCancelResponse{}), f.store.Cancel(r.Msg.Id)
}

func (f *fakeUploads) UploadList(
	context.Context, *connect.Request[apipb.UploadListRequest],
) (*connect.Response[apipb.UploadListResponse], error) {
	res := &apipb.UploadListResponse{}
	all, err := f.store.Partials()
	for _, p := range all {
		res.Uploads = append(res.Uploads, uploadInfo(p))
	}
	return connect.NewResponse(res), err
}

func (f *fakeUploads) MediaList(
	context.Context, *connect.Request[apipb.MediaListRequest],
) (*connect.Response[apipb.MediaListResponse], error) {
	res := &apipb.MediaListResponse{}
	if info, err := os.Stat(filepath.Join(f.store.Folder, "a.iso")); err == nil {
		res.Media = []*apipb.MediumInfo{{Name: "a.iso", Size: info.Size()}}
	}
	return connect.NewResponse(res), nil
}

// uploadTest is a node with resumable uploads, and a file of three and a half chunks.
type uploadTest struct {
	*fakeUploads
	node *fake
	path string
	data []byte
}

func newUploadTest(t *testing.T) uploadTest {
	t.Helper()
	u := uploadTest{
		fakeUploads: &fakeUploads{store: media.Store{Folder: t.TempDir()}, stored: func(int64) error { return nil }},
		node:        &fake{socket: filepath.Join(t.TempDir(), "s")}, path: filepath.Join(t.TempDir(), "a.iso"),
		data: make([]byte, 7*media.ChunkSize/2),
	}
	u.write(t, 1)
	mux := http.NewServeMux()
	mux.Handle(apipbconnect.NewUploadServiceHandler(u.fakeUploads))
	mux.Handle(apipbconnect.NewClusterServiceHandler(u.fakeUploads))
	serveOnSocket(t, u.node.socket, mux)
	return u
}

func (u uploadTest) write(t *testing.T, seed byte) {
	t.Helper()
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(u.data)
	if err := os.WriteFile(u.path, u.data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// wantAdded runs the upload, and checks the image and which chunks were sent since the test began.
func (u uploadTest) wantAdded(t *testing.T, chunks ...int64) {
	t.Helper()
	r := u.node.run(t, "media", "add", u.path)
	got, err := os.ReadFile(filepath.Join(u.store.Folder, "a.iso"))
	if r.status != 0 || !strings.Contains(r.out, "Added a.iso (7 MiB") || err != nil || !bytes.Equal(got, u.data) {
		t.Errorf("media add: %+v, and the image has %d bytes (%v); want it to be the file", r, len(got), err)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if !slices.Equal(u.offsets, chunks) {
		t.Errorf("chunks sent = %v, want %v", u.offsets, chunks)
	}
}

// abandon runs an upload that gives up after its second chunk.
func (u uploadTest) abandon(t *testing.T) {
	t.Helper()
	var failures atomic.Int64
	u.stored = func(offset int64) error {
		if offset == media.ChunkSize && failures.Add(1) == 1 {
			return connect.NewError(connect.CodeUnavailable, errors.New("the volume is paused"))
		}
		return nil
	}
	var errs strings.Builder
	a := kit.NewApp(nil, io.Discard, &errs)
	a.Now = func() time.Time { return time.Unix(3600*failures.Load(), 0) }
	if status := execute(t.Context(), a, []string{"--socket", u.node.socket, "media", "add", u.path}); status != 1 ||
		!strings.Contains(errs.String(), "2 MiB of 7 MiB were uploaded: run the same command") {
		t.Fatalf("media add during a long outage: status %d, %q; want 1 and how to continue", status, &errs)
	}
}

func TestUploadContinuesAfterBrokenConnections(t *testing.T) {
	u := newUploadTest(t)
	u.stored = func(offset int64) error {
		if offset == media.ChunkSize || offset == -1 {
			panic(http.ErrAbortHandler) // closes the connection without a response
		}
		return nil
	}
	u.wantAdded(t, 0, 1, 2, 3)
}

func TestSecondRunContinuesAnUpload(t *testing.T) {
	u := newUploadTest(t)
	u.abandon(t)
	u.wantAdded(t, 0, 1, 2, 3)
}

func TestUploadOfAnotherFileWithTheSameNameBeginsAgain(t *testing.T) {
	u := newUploadTest(t)
	u.abandon(t)
	u.write(t, 2)
	u.wantAdded(t, 0, 1, 0, 1, 2, 3)
}

func TestUnfinishedUploadIsDiscarded(t *testing.T) {
	u := newUploadTest(t)
	u.abandon(t)
	for _, step := range []struct {
		name, want string
		status     int
	}{{"b.iso", "the unfinished ones are: a.iso", 3}, {"a.iso", "4 MiB are free again", 0}, {"a.iso", "the unfinished ones are: none", 3}} {
		if r := u.node.run(t, "media", "discard", step.name); r.status != step.status || !strings.Contains(r.out+r.err, step.want) {
			t.Errorf("media discard %s: %+v, want %d and %q", step.name, r, step.status, step.want)
		}
	}
}

func TestEndedUploadLeavesNothing(t *testing.T) {
	for want, end := range map[string]func(u uploadTest, interrupt func()) error{
		"interrupted: nothing was added": func(_ uploadTest, interrupt func()) error { interrupt(); return nil },
		"it is full": func(uploadTest, func()) error {
			return connect.NewError(connect.CodeResourceExhausted, errors.New("it is full"))
		},
		"a.iso changed during the upload": func(u uploadTest, _ func()) error { return os.Truncate(u.path, 8*media.ChunkSize) },
		"it no longer has":                func(u uploadTest, _ func()) error { return os.Truncate(u.path, media.ChunkSize) },
	} {
		u := newUploadTest(t)
		ctx, interrupt := context.WithCancel(t.Context())
		u.stored = func(int64) error { return end(u, interrupt) }
		r := u.node.runWith(ctx, nil, "media", "add", u.path)
		interrupt()
		if left, err := os.ReadDir(u.store.Folder); r.status == 0 || !strings.Contains(r.err, want) || len(left) > 0 || err != nil {
			t.Errorf("media add: %+v, and left %v (%v); want %q and no files", r, left, err, want)
		}
	}
}
