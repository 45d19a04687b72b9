package cli

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
	"quorate/cluster/api/apipb/apipbconnect"
)

// fakeImages keeps the uploaded text in the upload's ID, and shows what an update names as the version of its image.
type fakeImages struct {
	apipbconnect.UnimplementedApplianceServiceHandler
	apipbconnect.UnimplementedClusterServiceHandler
}

type imageUpload = connect.Response[apipb.ImageUpload]

func uploadOf(text string) *imageUpload {
	return connect.NewResponse(&apipb.ImageUpload{Id: text, Received: int64(len(text)), ChunkSize: 4})
}

func (fakeImages) ImageUploadBegin(context.Context, *connect.Request[apipb.ImageUploadBeginRequest]) (*imageUpload, error) {
	return uploadOf(""), nil
}

func (fakeImages) ImageUploadWrite(_ context.Context, r *connect.Request[apipb.ImageUploadWriteRequest]) (*imageUpload, error) {
	return uploadOf(r.Msg.Id[:r.Msg.Offset] + string(r.Msg.Data)), nil
}

func (fakeImages) ImageUploadFinish(_ context.Context, r *connect.Request[apipb.ImageUploadFinishRequest]) (*imageUpload, error) {
	return uploadOf(r.Msg.Id), nil
}

func (fakeImages) UpdateRun(_ context.Context, r *connect.Request[apipb.UpdateRunRequest]) (*connect.Response[apipb.UpdateInfo], error) {
	return connect.NewResponse(&apipb.UpdateInfo{Id: 1, Image: &apipb.SystemImage{Version: r.Msg.ImageUpload + r.Msg.ImageUrl}}), nil
}

func TestUpdateSendsItsImage(t *testing.T) {
	dir := t.TempDir()
	f, file := &fake{socket: filepath.Join(dir, "s")}, filepath.Join(dir, "a.update")
	mux := http.NewServeMux()
	mux.Handle(apipbconnect.NewApplianceServiceHandler(fakeImages{}))
	mux.Handle(apipbconnect.NewClusterServiceHandler(fakeImages{}))
	serveOnSocket(t, f.socket, mux)
	if err := os.WriteFile(file, []byte("in four chunks"), 0o600); err != nil {
		t.Fatal(err)
	}
	for arguments, want := range map[string]string{
		file: "in four chunks, built", "https://files.example/a": "https://files.example/a, built", dir: "is a directory",
		file + "x": "no such file", file + " --previous-image": "only one of", file + " --resume": "only one of",
	} {
		if r := f.run(t, strings.Fields("update run --no-wait --image "+arguments)...); !strings.Contains(r.out+r.err, want) {
			t.Errorf("%s: got %q and %q, want %q", arguments, r.out, r.err, want)
		}
	}
}
