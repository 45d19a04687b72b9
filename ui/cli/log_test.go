package cli

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// LogCollect returns logs only for s1.
func (f *fake) LogCollect(
	ctx context.Context, r *connect.Request[apipb.LogCollectRequest], out *connect.ServerStream[apipb.LogPiece],
) error {
	_ = f.answer(ctx, r.Msg)
	if r.Msg.Node != "s1" {
		return connect.NewError(connect.CodeUnavailable, errors.New("nobody answers there"))
	}
	for _, p := range []*apipb.LogPiece{
		{File: "clusterd.log", Data: []byte("one ")},
		{File: "clusterd.log", Data: []byte("two\n")},
		{File: "noded.log", Fault: "the journal has nothing"},
		{File: "../../evil", Data: []byte("x")},
		{File: "config/noded.yaml", Data: []byte("a: b\n")},
	} {
		if err := out.Send(p); err != nil {
			return err
		}
	}
	return nil
}

func unpacked(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return out
		}
		if err != nil {
			t.Fatal(err)
		}
		data, err := io.ReadAll(r)
		if err != nil {
			t.Fatal(err)
		}
		out[h.Name] = string(data)
	}
}

func TestLogCollectSkipsUnreachableNodes(t *testing.T) {
	f, path := newFake(t), filepath.Join(t.TempDir(), "a.tar.gz")
	r := f.run(t, "log", "collect", path, "--since", "1969-12-31")
	if r.status != 0 || !strings.Contains(r.out, "nobody answers there") || !strings.Contains(r.out, "The logs are in") {
		t.Fatalf("log collect = %+v, want status 0, the unreachable node and the archive's path", r)
	}
	files := unpacked(t, path)
	for name, want := range map[string]string{
		"s1/clusterd.log": "one two\n", "s1/config/noded.yaml": "a: b\n", "status.json": `"name": "s1"`,
		"missing.txt": "s2: nobody answers there\n",
	} {
		if !strings.Contains(files[name], want) {
			t.Errorf("%s is %q, want %q", name, files[name], want)
		}
	}
	if missing := files["missing.txt"]; !strings.Contains(missing, "s1/noded.log: the journal has nothing") ||
		!strings.Contains(missing, "leads out of the archive") {
		t.Errorf("missing.txt = %q, want the empty journal and the rejected path", missing)
	}
	if left, err := os.ReadDir(filepath.Dir(path)); err != nil || len(left) != 1 {
		t.Errorf("files after log collect = %v, %v, want only the archive", left, err)
	}
}

func TestLogCollectRejectsInvalidArguments(t *testing.T) {
	f, dir := newFake(t), t.TempDir()
	for line, want := range map[string]string{
		"--since 1h --until 2h": "--until is not after --since",
		"--since soon":          `--since: "soon" is not a time`,
		"--until 2030-01-01":    "--until: \"2030-01-01\" is in the future",
	} {
		r := f.run(t, append([]string{"log", "collect", dir + "/a.tar.gz"}, strings.Fields(line)...)...)
		if r.status != 2 || !strings.Contains(r.err, want) {
			t.Errorf("%s: %+v, want %q", line, r, want)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("files after the rejected commands = %v, %v, want none", left, err)
	}
}
