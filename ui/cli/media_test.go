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
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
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
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("there is not enough space"))
	}
	var got []byte
	for s.Receive() {
		got = append(got, s.Msg().Data...)
		if end := s.Msg().End; end != nil {
			sum := sha256.Sum256(got)
			if end.Size != int64(len(got)) || !bytes.Equal(end.Sha256, sum[:]) || start.Size != 0 && start.Size != end.Size {
				return nil, errors.New("it came damaged")
			}
			return connect.NewResponse(&apipb.MediaAddResponse{
				Medium: &apipb.MediumInfo{
					Name: start.Name, Path: "/ClusterStorage/Volume1/.media/" + start.Name, Volume: "Volume1", Size: end.Size, ModifiedMs: 1795516681000,
					Kind: "iso",
				},
			}), nil
		}
	}
	return nil, errors.New("it was cut off")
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
