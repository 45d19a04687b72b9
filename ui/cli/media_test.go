package cli

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

var mediaThere = []*apipb.MediumInfo{
	{
		Name: "Debian 12.iso", Path: "/ClusterStorage/Volume1/.media/Debian 12.iso", Volume: "Volume1", Size: 660 << 20,
		ModifiedMs: 1795516681000, Kind: "iso", Machines: []string{"vWS08-SQL01", "web1"},
	},
	{Name: "server.qcow2", Path: "/srv/iso/server.qcow2", Size: 3 << 30, ModifiedMs: 1795516681000, Kind: "qcow2"},
}

// MediaList implements the service.
func (f *fake) MediaList(context.Context, *connect.Request[apipb.MediaListRequest]) (*connect.Response[apipb.MediaListResponse], error) {
	return connect.NewResponse(&apipb.MediaListResponse{Media: mediaThere, Notes: []string{"Volume2 cannot be read on s1 now"}}), nil
}

// MediaRemove implements the service.
func (f *fake) MediaRemove(
	context.Context, *connect.Request[apipb.MediaRemoveRequest],
) (*connect.Response[apipb.MediaRemoveResponse], error) {
	return connect.NewResponse(&apipb.MediaRemoveResponse{Medium: mediaThere[1]}), nil
}

// MediaAdd refuses an image named "full" and accepts any other upload that arrives intact.
func (f *fake) MediaAdd(
	_ context.Context, s *connect.ClientStream[apipb.MediaAddRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	s.Receive()
	start := s.Msg().Start
	if start.GetName() == "full.iso" {
		return nil, errVolumeFull()
	}
	var got []byte
	for s.Receive() {
		got = append(got, s.Msg().Data...)
		if end := s.Msg().End; end != nil {
			sum := sha256.Sum256(got)
			if end.Size != int64(len(got)) || !bytes.Equal(end.Sha256, sum[:]) {
				return nil, errors.New("it came damaged")
			}
			return addedMedium(start.Name, end.Size), nil
		}
	}
	return nil, errors.New("it was cut off")
}

func errVolumeFull() error {
	return connect.NewError(connect.CodeFailedPrecondition, errors.New("there is not enough space"))
}

func addedMedium(name string, size int64) *connect.Response[apipb.MediaAddResponse] {
	return connect.NewResponse(&apipb.MediaAddResponse{Medium: &apipb.MediumInfo{
		Name: name, Path: "/ClusterStorage/Volume1/.media/" + name, Volume: "Volume1", Size: size, ModifiedMs: 1795516681000, Kind: "iso",
	}})
}

// cannedUploads responds to resumable uploads as MediaAdd does to streams. It stores no data.
type cannedUploads struct {
	apipbconnect.UnimplementedUploadServiceHandler
	mu       sync.Mutex
	name     string
	received int64
}

func (u *cannedUploads) UploadBegin(_ context.Context, r *connect.Request[apipb.MediumStart]) (*connect.Response[apipb.UploadInfo], error) {
	if r.Msg.Name == "full.iso" {
		return nil, errVolumeFull()
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.name, u.received = r.Msg.Name, 0
	return connect.NewResponse(&apipb.UploadInfo{ChunkSize: sentPiece}), nil
}

func (u *cannedUploads) UploadWrite(
	_ context.Context, r *connect.Request[apipb.UploadWriteRequest],
) (*connect.Response[apipb.UploadInfo], error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.received += int64(len(r.Msg.Data))
	return connect.NewResponse(&apipb.UploadInfo{}), nil
}

func (u *cannedUploads) UploadFinish(
	context.Context, *connect.Request[apipb.UploadFinishRequest],
) (*connect.Response[apipb.MediaAddResponse], error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return addedMedium(u.name, u.received), nil
}

// sentPiece is the size of the pieces in which `media add` sends an image, in bytes.
const sentPiece = 256 << 10

func TestMediumIsSent(t *testing.T) {
	f := newFake(t)
	dir := t.TempDir()
	path := filepath.Join(dir, "Мой диск.iso")
	if err := os.WriteFile(path, bytes.Repeat([]byte("0123456"), sentPiece), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args   []string
		in     string
		status int
		want   string
	}{
		{[]string{path}, "", 0, "Added Мой диск.iso (1.8 MiB, iso)"},
		{[]string{"-", "--name", "a.iso"}, "from a pipe", 0, "Added a.iso (11 B"},
		{[]string{"-", "--name", "a.iso"}, strings.Repeat("0123456", sentPiece), 0, "Added a.iso (1.8 MiB"},
		{[]string{"-"}, "", 2, "--name NAME"},
		{[]string{dir}, "", 2, "is a directory"},
		{[]string{filepath.Join(dir, "none")}, "", 1, "no such file"},
		{[]string{path, "--name", "full.iso"}, "", 4, "not enough space"},
		{[]string{"/dev/zero", "--name", "full.iso"}, "", 4, "not enough space"}, // an endless input
	} {
		r := f.runWith(t.Context(), strings.NewReader(c.in), append([]string{"media", "add"}, c.args...)...)
		if r.status != c.status || !strings.Contains(r.out+r.err, c.want) {
			t.Errorf("%q: %+v, want %d and %q", c.args, r, c.status, c.want)
		}
	}
}

// TestUploadIsInterrupted checks that an upload can be interrupted while its input is blocked.
func TestUploadIsInterrupted(t *testing.T) {
	f := newFake(t)
	in, more := io.Pipe()
	defer more.Close()
	_, errs, cancel, status := background(t, f, in, "media", "add", "-", "--name", "a.iso")
	if _, err := more.Write(make([]byte, sentPiece)); err != nil { // the upload is in progress
		t.Fatal(err)
	}
	cancel()
	ends(t, status, 1, errs)
	errs.has(t, "nothing was added")
}
