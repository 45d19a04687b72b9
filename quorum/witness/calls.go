package witness

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"
)

// maxHanging limits the number of hung calls to an unresponsive file server, because each blocks a thread
// until it returns.
const maxHanging = 16

// calls runs system calls that hang while a file server is unresponsive. A call can be abandoned through its
// context, and may still take effect later.
type calls struct{ slots chan struct{} }

func newCalls() calls { return calls{make(chan struct{}, maxHanging)} }

// do calls f, but returns earlier if ctx ends.
func (c calls) do(ctx context.Context, f func() error) error {
	select {
	case c.slots <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("the file server has not answered %d calls: %w", maxHanging, ctx.Err())
	}
	done := make(chan error, 1)
	go func() {
		done <- f()
		<-c.slots
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the file server does not answer: %w", ctx.Err())
	}
}

// read is like do, for calls that fill b. The caller can reuse b when read returns.
func (c calls) read(ctx context.Context, b []byte, f func([]byte) error) error {
	own := make([]byte, len(b))
	err := c.do(ctx, func() error { return f(own) })
	if err == nil {
		copy(b, own)
	}
	return err
}

// closePatience is how long to wait until a file is closed.
const closePatience = time.Second

// close closes a file, and does not wait for long: closing a file on NFSv4, which releases its
// lock, is a request to the server. It does not count towards maxHanging, because a file that is
// never closed keeps its lock; and no more files are closed than were opened.
func (calls) close(f io.Closer) error {
	done := make(chan error, 1)
	go func() { done <- f.Close() }()
	wait := time.NewTimer(closePatience)
	defer wait.Stop()
	select {
	case err := <-done:
		return err
	case <-wait.C:
		return nil // the call continues in the background
	}
}

// device wraps dev so that its calls can be abandoned.
func (c calls) device(dev LogFile) LogFile { return patientDevice{dev, c} }

type patientDevice struct {
	LogFile
	calls calls
}

// ReadAt implements disk.Device.
func (d patientDevice) ReadAt(ctx context.Context, p []byte, off int64) error {
	return d.calls.read(ctx, p, func(own []byte) error { return d.LogFile.ReadAt(ctx, own, off) })
}

// WriteAt implements disk.Device.
func (d patientDevice) WriteAt(ctx context.Context, p []byte, off int64) error {
	own := slices.Clone(p)
	return d.calls.do(ctx, func() error { return d.LogFile.WriteAt(ctx, own, off) })
}

// Flush implements disk.Device.
func (d patientDevice) Flush(ctx context.Context) error {
	return d.calls.do(ctx, func() error { return d.LogFile.Flush(ctx) })
}

// Close implements LogFile.
func (d patientDevice) Close() error { return d.calls.close(d.LogFile) }
