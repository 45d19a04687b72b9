package kit

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// MaxInputChunk limits how much input is sent at once.
const MaxInputChunk = 16 << 10

// ChunkStream carries the bytes of a VM's serial console or screen in both directions.
type ChunkStream = connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk]

// CloseOnCancel closes a stream when its context is done, because HTTP/2 does not notice the cancellation
// while it waits for more request data. The returned function stops the watch.
func CloseOnCancel(ctx context.Context, stream *ChunkStream) func() bool {
	return context.AfterFunc(ctx, func() { _ = stream.CloseRequest() })
}

// SendChunk sends one piece of input. If the other side has closed the stream, it returns its error.
func SendChunk(stream *ChunkStream, p *apipb.Chunk) error {
	err := stream.Send(p)
	if errors.Is(err, io.EOF) {
		_, err = stream.Receive()
	}
	return err
}

// CopyOutput writes the VM's output until the stream ends. It calls held if another program has the console
// open.
func CopyOutput(out io.Writer, stream *ChunkStream, held func()) error {
	for {
		p, err := stream.Receive()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case p.Held:
			held()
		}
		if _, err := out.Write(p.Data); err != nil {
			return err
		}
	}
}
