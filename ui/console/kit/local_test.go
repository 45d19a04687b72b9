package kit

import (
	"context"
	"io"
	"net/http"
	"testing"
	"time"
)

// TestCallsWithinTheProcessEndWithTheirCaller checks that in-process handlers stop when the caller cancels,
// even while they are responding.
func TestCallsWithinTheProcessEndWithTheirCaller(t *testing.T) {
	for what, handler := range map[string]http.HandlerFunc{
		"reads": func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) },
		"writes": func(w http.ResponseWriter, _ *http.Request) {
			for {
				if _, err := w.Write([]byte("more")); err != nil {
					return
				}
			}
		},
	} {
		ended := make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		more, in := io.Pipe() // no data is ever written
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://clusterd", more)
		if err != nil {
			t.Fatal(err)
		}
		transport := local{handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			defer close(ended)
			w.WriteHeader(http.StatusOK)
			handler(w, r)
		})}
		res, err := transport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		cancel()
		select {
		case <-ended:
		case <-time.After(time.Minute):
			t.Errorf("a handler that %s still runs a minute after its caller canceled", what)
		}
		res.Body.Close()
		in.Close()
	}
}
