package kit

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"connectrpc.com/connect"
	"go.uber.org/zap"
)

// local is a transport to a handler in this process. It is full duplex and reports HTTP/2, which Connect
// requires for bidirectional streams.
type local struct {
	handler http.Handler
	log     *zap.Logger
}

// serve returns an error only if the handler panics.
func (t local) serve(w http.ResponseWriter, r *http.Request) (err error) {
	defer Recover(t.log, &err)
	t.handler.ServeHTTP(w, r)
	return nil
}

// RoundTrip implements http.RoundTripper.
func (t local) RoundTrip(r *http.Request) (*http.Response, error) {
	body, in := io.Pipe()
	a := &reply{header: http.Header{}, in: in, begun: make(chan struct{})}
	ctx, cancel := context.WithCancel(r.Context())
	go func() {
		defer cancel()
		defer a.begin(http.StatusOK)
		defer in.Close()
		q := r.Clone(ctx)
		q.Proto = "HTTP/2.0"
		q.ProtoMajor = 2
		q.ProtoMinor = 0
		if q.Body == nil {
			q.Body = http.NoBody
		}
		defer q.Body.Close()
		// When the caller cancels, unblock a handler that is reading the request or writing the response.
		defer context.AfterFunc(ctx, func() { _ = q.Body.Close(); _ = in.CloseWithError(context.Cause(ctx)) })()
		if err := t.serve(a, q); err != nil {
			a.abort(connect.NewError(connect.CodeInternal, err))
		}
	}()
	select {
	case <-a.begun:
	case <-r.Context().Done():
		cancel()
		_ = in.CloseWithError(context.Cause(r.Context()))
		return nil, context.Cause(r.Context())
	}
	if a.fault != nil {
		return nil, a.fault
	}
	return &http.Response{
		StatusCode: a.status, Status: http.StatusText(a.status), Header: a.sent, Request: r, ContentLength: -1,
		Proto: "HTTP/2.0", ProtoMajor: 2, Body: readCloser{body, cancel},
	}, nil
}

// readCloser cancels the handler when the response body is closed.
type readCloser struct {
	*io.PipeReader
	end context.CancelFunc
}

// Close implements io.Closer.
func (r readCloser) Close() error {
	r.end()
	return r.PipeReader.Close()
}

// reply is the http.ResponseWriter of a request within this process.
type reply struct {
	header, sent http.Header
	status       int
	fault        error
	in           *io.PipeWriter
	once         sync.Once
	begun        chan struct{} // closed when status and sent are set, or else fault
}

func (a *reply) Header() http.Header { return a.header }

func (a *reply) begin(status int) {
	a.once.Do(func() {
		a.status, a.sent = status, a.header.Clone()
		close(a.begun)
	})
}

// abort fails the call, so that its caller does not take an incomplete response for a whole one.
func (a *reply) abort(fault error) {
	_ = a.in.CloseWithError(fault)
	a.once.Do(func() {
		a.fault = fault
		close(a.begun)
	})
}

// WriteHeader implements http.ResponseWriter.
func (a *reply) WriteHeader(status int) { a.begin(status) }

// Write implements http.ResponseWriter.
func (a *reply) Write(b []byte) (int, error) {
	a.begin(http.StatusOK)
	n, err := a.in.Write(b)
	if errors.Is(err, io.ErrClosedPipe) {
		err = context.Canceled
	}
	return n, err
}

// Flush implements http.Flusher. Writes are not buffered.
func (a *reply) Flush() { a.begin(http.StatusOK) }
