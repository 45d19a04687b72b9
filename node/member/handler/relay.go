package handler

import (
	"context"
	"errors"
	"io"

	"connectrpc.com/connect"

	"quorate/cluster/api/apipb"
)

// RelayConsole opens a stream to the other node, sends the first chunk, and then copies in both directions until that node ends it.
func RelayConsole(ctx context.Context, s *connect.BidiStream[apipb.Chunk, apipb.Chunk], first *apipb.Chunk,
	open func(context.Context) *connect.BidiStreamForClient[apipb.Chunk, apipb.Chunk],
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	far := open(ctx)
	if err := far.Send(first); err != nil {
		return err
	}
	go func() {
		defer func() { _ = far.CloseRequest() }()
		for {
			chunk, err := s.Receive()
			if err != nil || far.Send(chunk) != nil {
				return
			}
		}
	}()
	for {
		chunk, err := far.Receive()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.Send(chunk); err != nil {
			return err
		}
	}
}
