package coordinator

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"

	"go.uber.org/zap"

	"quorate/csv/csvpb"
	"quorate/host/disk"
)

// maxDeviceIO limits a redirected read or write, in bytes. It fits the largest kernel request, extended to
// whole volume blocks.
const maxDeviceIO = 2 << 20

// supplantCoalescer coalesces requests to terminate a node's session with the LUN: one termination satisfies
// all requests made before it began.
type supplantCoalescer struct {
	mu    sync.Mutex // held during a termination
	asked atomic.Uint64
	done  uint64 // the number of requests when the last successful termination began
}

// run returns nil once an invocation of do that began after this call has succeeded.
func (s *supplantCoalescer) run(do func() error) error {
	number := s.asked.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done >= number {
		return nil
	}
	began := s.asked.Load()
	if err := do(); err != nil {
		return err
	}
	s.done = began
	return nil
}

// onDevice runs a slow operation for a client without holding the coordinator's lock. Relinquish and the
// eviction of the client both wait for the operation to finish.
func (r *request) onDevice(what string, do func(context.Context) error) error {
	if r.stopping || r.s.gone {
		return errNoResponse
	}
	r.s.onDevice++
	r.work.Add(1)
	ctx := r.ctx
	r.mu.Unlock()
	err := do(ctx)
	r.mu.Lock()
	r.work.Done()
	r.s.onDevice--
	r.cond.Broadcast()
	var sense *disk.SenseError
	switch {
	case err == nil:
		return nil
	case r.stopping || r.s.gone:
		return errNoResponse
	case errors.As(err, &sense):
		return fmt.Errorf("%s for node %d: %w: %w", what, r.s.node, err, syscall.EIO)
	}
	r.log.Debug("an operation on behalf of another node failed", zap.String("what", what), zap.Uint64("node", uint64(r.s.node)),
		zap.Error(err))
	return fmt.Errorf("%s for node %d: %w: %w", what, r.s.node, err, syscall.EAGAIN)
}

// redirect terminates the outstanding commands of a node that cannot reach the LUN.
func (r *request) redirect(m *csvpb.Redirect) (*csvpb.Response, error) {
	s := r.s
	err := r.onDevice("terminate outstanding commands", func(ctx context.Context) error {
		return s.supplanting.run(func() error {
			if err := r.o.Supplant(ctx, m.Session); err != nil {
				return err
			}
			r.log.Info("redirecting a node's I/O", zap.Uint64("node", uint64(s.node)))
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return &csvpb.Response{}, nil
}

// readmit restores a node's direct access to the LUN, provided that no I/O is in progress on its behalf. It
// first waits out unacknowledged redirected writes, which could otherwise take effect later and overwrite the
// node's newer data.
func (r *request) readmit() (*csvpb.Response, error) {
	if r.s.onDevice > 0 {
		return nil, fmt.Errorf("node %d has I/O in progress through its coordinator: %w", r.s.node, syscall.EAGAIN)
	}
	if err := r.onDevice("restore direct access", r.o.Settle); err != nil {
		return nil, err
	}
	r.log.Info("restored a node's direct access", zap.Uint64("node", uint64(r.s.node)))
	return &csvpb.Response{}, nil
}

// checkIO rejects I/O requests that a correct client never sends.
func (r *request) checkIO(at int64, n int) error {
	info := r.o.Device.Info()
	if bs := int64(info.BlockSize); n <= 0 || n > maxDeviceIO || at < 0 || at%bs != 0 || int64(n)%bs != 0 || at > info.Size-int64(n) {
		return fmt.Errorf("%d bytes at %d of %s: %w", n, at, info.URL, syscall.EINVAL)
	}
	return nil
}

func (r *request) readDevice(m *csvpb.ReadDevice) (*csvpb.Response, error) {
	if err := r.checkIO(m.At, int(m.N)); err != nil {
		return nil, err
	}
	data := make([]byte, m.N)
	err := r.onDevice("read", func(ctx context.Context) error { return r.o.Device.ReadAt(ctx, data, m.At) })
	if err != nil {
		return nil, err
	}
	return &csvpb.Response{Data: data}, nil
}

func (r *request) writeDevice(m *csvpb.WriteDevice) (*csvpb.Response, error) {
	if err := r.checkIO(m.At, len(m.Data)); err != nil {
		return nil, err
	}
	err := r.onDevice("write", func(ctx context.Context) error { return r.o.Device.WriteAt(ctx, m.Data, m.At) })
	if err != nil {
		return nil, err
	}
	r.s.written[r.id] = true
	return &csvpb.Response{}, nil
}

func (r *request) flushDevice() (*csvpb.Response, error) {
	if err := r.onDevice("flush", r.o.Device.Flush); err != nil {
		return nil, err
	}
	return &csvpb.Response{}, nil
}
