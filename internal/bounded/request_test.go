package bounded

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// gzipZeros returns size zero bytes, compressed with gzip.
func gzipZeros(t *testing.T, size int) []byte {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := z.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestRequests(t *testing.T) {
	const most = 100 << 10
	asked := 0
	h := connect.NewUnaryHandler("/test",
		func(_ context.Context, r *connect.Request[wrapperspb.BytesValue]) (*connect.Response[wrapperspb.Int64Value], error) {
			asked++
			return connect.NewResponse(wrapperspb.Int64(int64(len(r.Msg.Value)))), nil
		}, Requests(most))
	s := httptest.NewServer(h)
	defer s.Close()
	for _, option := range []connect.ClientOption{connect.WithSendGzip(), connect.WithCompressMinBytes(1 << 30)} {
		c := connect.NewClient[wrapperspb.BytesValue, wrapperspb.Int64Value](s.Client(), s.URL+"/test", option)
		res, err := c.CallUnary(t.Context(), connect.NewRequest(wrapperspb.Bytes(make([]byte, most-10))))
		if err != nil || res.Msg.Value != most-10 {
			t.Errorf("request below the limit = %v, %v, want its full size", res, err)
		}
		asked = 0
		_, err = c.CallUnary(t.Context(), connect.NewRequest(wrapperspb.Bytes(make([]byte, most))))
		if connect.CodeOf(err) != connect.CodeResourceExhausted || !strings.Contains(err.Error(), "102400") || asked != 0 {
			t.Errorf("request above the limit = %v with %d handler calls, want ResourceExhausted that names the limit, and no call", err, asked)
		}
	}
}

// TestDecompressionStopsAtLimit checks that an oversized request is not fully decompressed, which would waste
// CPU time.
func TestDecompressionStopsAtLimit(t *testing.T) {
	const most = 1000
	g := &gunzip{most: most}
	if err := g.Reset(bytes.NewReader(gzipZeros(t, 10<<20))); err != nil {
		t.Fatal(err)
	}
	n, err := io.Copy(io.Discard, io.LimitReader(g, most+1))
	if n != most+1 || err != nil {
		t.Fatalf("reading one byte past the limit = %d, %v, want %d, nil", n, err, most+1)
	}
	if n, err := io.Copy(io.Discard, g); n != 0 || err == nil {
		t.Errorf("reading further = %d, %v, want 0 and an error", n, err)
	}
	if err := g.Reset(bytes.NewReader(gzipZeros(t, most))); err != nil {
		t.Fatal(err)
	}
	if n, err := io.Copy(io.Discard, g); n != most || err != nil {
		t.Errorf("reading after Reset = %d, %v, want %d, nil", n, err, most)
	}
}
