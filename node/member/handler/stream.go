package handler

import (
	"context"
	"io"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// chunkSize is the most that one message of a relayed stream carries, in bytes.
const chunkSize = 16 << 10

// CopyChunks relays bytes between a caller and a VM's socket until one of them ends the session. It closes conn.
func CopyChunks(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk], first *apipb.Chunk, conn io.ReadWriteCloser) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	go func() {
		defer conn.Close()
		for data := first.Data; ; {
			if _, err := conn.Write(data); err != nil {
				return
			}
			c, err := s.Receive()
			if err != nil {
				return
			}
			data = c.Data
		}
	}()
	buf := make([]byte, chunkSize)
	for {
		n, err := conn.Read(buf)
		if n > 0 {
			if err := s.Send(&apipb.Chunk{Data: buf[:n]}); err != nil {
				return err
			}
		}
		if err != nil {
			return nil //nolint:nilerr // the VM or the caller ended the session
		}
	}
}
