package bounded

import (
	"compress/gzip"
	"fmt"
	"io"

	"connectrpc.com/connect"
)

// Request is the maximum size of a request to a daemon, in bytes, both on the wire and after decompression.
// The largest valid request carries a settings file (see Settings), which grows by up to 50% when encoded as
// JSON.
const Request = 4 << 20

// Requests makes the handlers of a service refuse a request, or a message of a stream, that has
// more than this number of bytes before or after decompression.
//
// connect.WithReadMaxBytes limits the memory on both sides, but continues to decompress data that
// is too large, in order to report its size: one MiB of gzip can become a GiB. So the decompressor
// itself stops soon after the limit.
func Requests(most int) connect.HandlerOption {
	return connect.WithHandlerOptions(
		connect.WithReadMaxBytes(most),
		connect.WithCompression("gzip",
			func() connect.Decompressor { return &gunzip{most: int64(most)} },
			func() connect.Compressor { return gzip.NewWriter(io.Discard) }),
	)
}

// gunzip decompresses gzip up to a limit.
type gunzip struct {
	gzip.Reader
	most, read int64
}

// Read implements io.Reader. It returns data just past the limit, so that connect detects that the request is
// too large.
func (g *gunzip) Read(p []byte) (int, error) {
	if g.read > g.most {
		return 0, fmt.Errorf("the request exceeds %d bytes after decompression", g.most)
	}
	n, err := g.Reader.Read(p)
	g.read += int64(n)
	return n, err
}

// Reset implements connect.Decompressor.
func (g *gunzip) Reset(r io.Reader) error {
	g.read = 0
	return g.Reader.Reset(r)
}
